package receipt

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
)

// python is Debian's, which has the package cryptography.
const python = "/usr/bin/python3"

var pythonLacks = sync.OnceValue(func() error {
	return exec.Command(python, "-c", "import tomllib, cryptography").Run()
})

// verdict is what a verifier says about a receipt.
type verdict struct {
	Valid       bool
	Index, List uint64
	Number      uint32
	Time        int64  `json:"time_ns"`
	ClientID    string `json:"client_id"`
	User, Topic string
	Payload     []byte
	Signers     []int
}

// expect checks that Verify accepts the valid receipts and no other, and that the verifier in
// Python says the same of each.
func expect(t *testing.T, book *addressbook.Book, payload []byte, valid, invalid [][]byte) {
	t.Helper()
	all := append(valid, invalid...)
	ours := make([]verdict, len(all))
	for i, encoded := range all {
		p, err := Verify(encoded, payload, book)
		if (err == nil) != (i < len(valid)) {
			t.Fatalf("receipt %d, where the first %d are valid: error %v", i, len(valid), err)
		}
		if err == nil {
			m := p.Message()
			ours[i] = verdict{
				true, p.Index, p.List.Number, m.Number, p.Entry.Time, m.ClientID, m.User,
				m.Topic, append([]byte{}, m.Payload...), p.Signers,
			}
		}
	}
	t.Run("python", func(t *testing.T) {
		lines := json.NewDecoder(bytes.NewReader(runPython(t, book, payload, all)))
		for i, want := range ours {
			var got verdict
			if err := lines.Decode(&got); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("receipt %d: got %+v, %v; want %+v", i, got, err, want)
			}
		}
	})
}

func runPython(t *testing.T, book *addressbook.Book, payload []byte, receipts [][]byte) []byte {
	if err := pythonLacks(); err != nil {
		t.Skip("needs python3-cryptography:", err)
	}
	cmd := exec.Command(python, must(filepath.Abs("../../../examples/verify_receipt.py")))
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	file := func(name string, content []byte) string {
		return must(name, os.WriteFile(filepath.Join(cmd.Dir, name), content, 0o600))
	}
	cmd.Args = append(cmd.Args, "--address-book", file("book", must(book.Text())))
	if payload != nil {
		cmd.Args = append(cmd.Args, "--payload", file("payload", payload))
	}
	for i, encoded := range receipts {
		cmd.Args = append(cmd.Args, file(strconv.Itoa(i), encoded))
	}
	out, err := cmd.Output()
	if (err != nil) != bytes.Contains(out, []byte(`"valid": false`)) {
		t.Errorf("the exit status does not match the output: %v", err)
	}
	return out
}
