package node_test

import (
	"bufio"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/store"
)

// TestBackupOfALargeState measures how long it takes to write a backup of the state of
// TestLargeState, to check it, and to restore it for a member of the same cluster and of another.
func TestBackupOfALargeState(t *testing.T) {
	if os.Getenv("FOXMQ_LONG") == "" {
		t.Skip("takes long; set FOXMQ_LONG")
	}
	d, book := founded(t, 1)
	d.keep = -1
	d.members[0].consumer = window{}
	d.boot(0)
	d.measure("make the state", func() { d.fill(largeRetained, largeSessions) })
	d.expectLarge(0)
	path := filepath.Join(t.TempDir(), "backup")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	d.measure("write a backup", func() {
		err = d.members[0].node.Backup(t.Context(), backup.Source{Founding: book}, file)
	})
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	d.mustHalt(0, nil)
	for what, use := range map[string]func(*backup.File, *store.Store) error{
		"skim it":                      func(b *backup.File, _ *store.Store) error { return b.Skip() },
		"check it":                     func(b *backup.File, _ *store.Store) error { return b.Check() },
		"install it":                   (*backup.File).Install,
		"install it for other members": anewFor(4),
	} {
		d.measure(what, func() {
			file, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			b, err := backup.Open(bufio.NewReaderSize(file, 1<<20))
			if err != nil {
				t.Fatal(err)
			}
			s, err := store.Open(store.Config{Dir: filepath.Join(t.TempDir(), "data"), Level: level.Highest})
			if err == nil {
				err = errors.Join(use(b, s), s.Close())
			}
			if err != nil || b.Records < largeRetained {
				t.Errorf("%s: %d records, %v", what, b.Records, err)
			}
		})
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("it has %d MiB", info.Size()>>20)
}
