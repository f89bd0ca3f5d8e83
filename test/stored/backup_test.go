package stored

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

// From release 0.2.0 on, these files of an archive are beside its data directories.
const (
	backupFile   = "state.backup"
	receiptFile  = "bid.receipt"
	detachedFile = "detached.receipt"
	payloadFile  = "bid.payload"
)

// TestBackups restores the backups of the releases on a new node. Those of level 7 are of format 2.
func TestBackups(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if r.level6 {
			restoreBackups(t, r)
		}
	}
}

func restoreBackups(t *testing.T, r release) {
	for name, flags := range map[string][]string{"alone": nil, "cluster": {"--new-cluster"}} {
		t.Run(r.number+"/"+name, func(t *testing.T) {
			t.Parallel()
			recorded, reported := unpack(t, r.archive(name))
			// The old members are gone, so the new cluster's only member counts as the author of
			// all bans. Queues and users have no author any more.
			reported.Pages["/v1/bans"] = regexp.MustCompile(`"node":\d`).ReplaceAll(reported.Pages["/v1/bans"],
				[]byte(`"node":0`))
			for path, page := range reported.Pages {
				reported.Pages[path] = regexp.MustCompile(`,"changed_by":\d`).ReplaceAll(page, nil)
			}

			dir := t.TempDir()
			s := newScript(t, r, cluster.Binary(t), dir, []string{""})
			s.foxmq(append([]string{"restore", filepath.Join(recorded, backupFile), dir}, flags...)...)
			s.restored = true
			s.start()
			s.waitReady()
			s.check(reported)
			if r.level7 {
				s.checkHistory()
			}
		})
	}
}

// checkReceipts verifies the release's receipts, and asks a node for a new receipt of the same
// message from the stored history.
func (s *script) checkReceipts(reported report) {
	var want map[string]any
	if err := json.Unmarshal(reported.Receipt, &want); err != nil || want["topic"] != "bid/2" {
		s.t.Fatalf("the report has the receipt %s: %v", reported.Receipt, err)
	}
	expect := func(file string, flags ...string) {
		var got any
		proven := s.verify(file, flags...)
		if json.Unmarshal(proven, &got) != nil || !includes(got, want) ||
			got.(map[string]any)["index"] != want["index"] {
			s.t.Errorf("%s proves\n%s\nwant\n%s", file, proven, reported.Receipt)
		}
	}
	expect(receiptFile)
	expect(detachedFile, "--payload", filepath.Join(s.dir, payloadFile))

	index, _ := json.Marshal(want["index"])
	s.foxmq("receipt", "get", string(index), "--server", s.node(3).MQTT, "-o", filepath.Join(s.dir, "new.receipt"))
	delete(want, "signers") // another supermajority may have signed this one
	expect("new.receipt")
}

// verify returns as JSON what a receipt in the configuration directory proves.
func (s *script) verify(file string, flags ...string) []byte {
	s.t.Helper()
	book := filepath.Join(s.dir, "address-book.toml")
	if _, err := os.Stat(book); err != nil {
		alone, _ := filepath.Glob(filepath.Join(s.dir, "data", "*", "alone", "address-book.toml"))
		book = append(alone, book)[0]
	}
	return s.foxmq(append([]string{"receipt", "verify", filepath.Join(s.dir, file), "--json", "--address-book", book},
		flags...)...)
}
