package chaos

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/test/chaos/trial"
	"github.com/foxmq/foxmq/test/kit"
)

// runServer starts a node within the test. It returns when the node listens.
func runServer(t *testing.T, o foxmq.Options) (s *foxmq.Server, stop func()) {
	t.Helper()
	s, err := foxmq.New(o)
	kit.Must(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()

	kit.Must(t, s.Listening(kit.Context(t)))
	return s, func() {
		cancel()
		kit.Must(t, <-ended)
	}
}

func TestFilesOfAStartAreSavedWhenTheDiskHasRoom(t *testing.T) {
	disk := smallDisk(t, t.TempDir(), 128<<20)
	o := foxmq.Options{
		Dir: t.TempDir(), DataDir: filepath.Join(disk, "data"), MQTTAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0",
		Logger: slog.New(slog.DiscardHandler),
	}
	first, stop := runServer(t, o)
	kit.Must(t, first.Ready(kit.Context(t)))
	stop()

	names := []string{"admin-token", "admin-addr", "former-rules.json", "history/settings.json"}
	for _, name := range names {
		kit.Must(t, files.UnlessMissing(os.Remove(filepath.Join(o.DataDir, name))))
	}
	makeRoom := trial.Fill(t, disk)
	o.KeepStream = "1h"
	_, stop = runServer(t, o)
	defer stop()
	if files.Exists(filepath.Join(o.DataDir, "history/settings.json")) {
		t.Fatal("the disk was not full")
	}

	makeRoom()
	for _, name := range names {
		kit.Await(t, name, func() bool { return files.Exists(filepath.Join(o.DataDir, name)) })
	}
}
