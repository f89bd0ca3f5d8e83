package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/test/kit"
)

// firstMember returns the identity of member 0 in a new cluster, with a file in its data directory.
func firstMember(t *testing.T, members int) (id *identity.Identity, file string) {
	t.Helper()
	var addrs []string
	for n := range members {
		addrs = append(addrs, fmt.Sprintf("127.0.0.1:%d", 20000+n))
	}
	book, keys, err := addressbook.Generate(addrs)
	kit.Must(t, err)

	dir := t.TempDir()
	kit.Must(t, addressbook.Write(dir, book, keys, false))
	id, err = identity.Load(&identity.Config{Dir: dir, SecretKeyFile: filepath.Join(dir, addressbook.KeyFile(0))})
	kit.Must(t, err)

	file = filepath.Join(id.DataDir, "state")
	kit.Must(t, os.MkdirAll(id.DataDir, 0o700))
	kit.Must(t, os.WriteFile(file, nil, 0o600))
	return id, file
}

func TestWhatFollowsTheEndOfAnInstance(t *testing.T) {
	for name, test := range map[string]struct {
		members int
		ends    []error // of one instance after another; the last one is judged
		want    string
	}{
		"a stop":                     {4, []error{context.Canceled}, "exits"},
		"an unknown error":           {4, []error{errors.New("no such device")}, "exits"},
		"a new epoch":                {4, []error{node.ErrEpoch}, "starts again"},
		"a fetched checkpoint":       {4, []error{node.ErrInstalled}, "starts again"},
		"outdated data":              {4, []error{node.ErrPast}, "starts again without its data"},
		"outdated data, alone":       {1, []error{node.ErrPast}, "exits"},
		"another history":            {4, []error{node.ErrHistories}, "exits with advice"},
		"an unloadable state":        {4, []error{node.ErrUnloadable}, "starts again"},
		"an unloadable state, alone": {1, []error{node.ErrUnloadable}, "exits with advice"},
		"an unloadable state, twice": {4, []error{node.ErrUnloadable, node.ErrUnloadable}, "exits with advice"},
		"the same, after a replacement": {
			4, []error{node.ErrUnloadable, node.ErrInstalled, node.ErrUnloadable}, "starts again",
		},
		"a bad replacement":              {4, []error{node.ErrBadReplacement}, "starts again"},
		"the same, of an unusable state": {4, []error{node.ErrDiverged, node.ErrBadReplacement}, "exits"},
	} {
		id, file := firstMember(t, test.members)
		s := &Server{log: zap.NewNop()}

		var got string
		for _, end := range test.ends {
			switch again, err := s.prepareRestart(id, end); {
			case again && err == nil:
				got = "starts again"
			case again || !errors.Is(err, end):
				t.Fatalf("%s: got %v, %v", name, again, err)
			case hint.Of(err) != "":
				got = "exits with advice"
			default:
				got = "exits"
			}
		}
		if _, err := os.Stat(file); err != nil {
			got += " without its data"
		}

		if got != test.want {
			t.Errorf("after %s, the node %s, want: %s", name, got, test.want)
		}
	}
}
