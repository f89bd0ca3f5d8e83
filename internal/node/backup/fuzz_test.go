package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/foxmq/foxmq/internal/util/codec"
)

// FuzzBackup checks that a changed backup passes only if it still has what the members signed. The
// checksums are added after the change, since they would stop nearly every input. FuzzExport of
// package history covers the entries of a history.
func FuzzBackup(f *testing.F) {
	file, err := os.ReadFile("../../../test/restore/testdata/0058777.backup")
	if err != nil {
		f.Fatal(err)
	}
	want, checkErr := certified(bytes.NewReader(file))
	content, err := io.ReadAll(codec.NewChunkReader(bytes.NewReader(file[len(magic)+4:])))
	if err != nil || checkErr != nil {
		f.Fatal(err, checkErr)
	}
	f.Add(uint32(versionState), content)
	f.Add(uint32(versionState), content[:len(content)/2])
	f.Add(uint32(versionHistory), codec.AppendBlock(content, nil))
	f.Fuzz(func(t *testing.T, version uint32, content []byte) {
		changed := bytes.NewBuffer(binary.BigEndian.AppendUint32([]byte(magic), version))
		chunks := codec.NewChunkWriter(changed)
		_, err := chunks.Write(content)
		if err = errors.Join(err, chunks.Close()); err != nil {
			t.Fatal(err)
		}
		if b, err := Open(bytes.NewReader(changed.Bytes())); err == nil {
			_ = b.Skip() // loads records without verifying them, and must not panic
		}
		if got, err := certified(changed); err == nil && got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	})
}

// certified verifies a backup, and describes its position and records.
func certified(from io.Reader) (string, error) {
	b, err := Open(from)
	if err != nil {
		return "", err
	}
	records := map[string]string{}
	err = b.eachCertified(func(key, value []byte) error {
		records[string(key)] = string(value)
		return nil
	})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("epoch %v, index %d at %v: %q",
		b.position.Epoch, b.Index, b.Time, records), b.InstallHistory("", "")
}
