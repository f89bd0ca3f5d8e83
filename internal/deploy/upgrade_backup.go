package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/foxmq/foxmq/internal/util/hint"
)

// backUp saves a backup from the first member that gives one. Followers alone need none, since they
// have no data of their own.
func (u *upgrade) backUp(ctx context.Context) error {
	if !slices.ContainsFunc(u.members(), (*host).isDue) {
		return nil
	}

	var sources []*host
	u.poll(ctx, u.members(), min(patience, u.Timeout), func() bool {
		sources = u.where(func(h *host) bool { return h.Member && h.node.Votes })
		return len(sources) > 0
	})

	if len(sources) == 0 {
		// Only going on can end the outage that an earlier run has caused.
		if slices.ContainsFunc(u.members(), func(h *host) bool { return u.found[h].Interrupted }) {
			u.Warn("no member is ready for a backup; keep the one that the interrupted upgrade has saved")
			return nil
		}
		return hint.With(errors.New("no member is ready for a backup, of "+namesOf(u.members())),
			"that takes a ready member with an admin listener; otherwise upgrade by hand as in docs/upgrading.md")
	}

	var errs []error
	for _, h := range sources {
		u.Say(h.Name + ": taking a backup")
		file, err := u.saveBackup(&backupReader{from: h})
		if err == nil {
			u.Say("saved the backup as " + file)
			return nil
		}
		errs = append(errs, fmt.Errorf("backup from %s: %w", h.Name, err))
	}
	return errors.Join(errs...)
}

// backupReader reads a backup through the connection to a host, so no admin port need be open.
type backupReader struct {
	from   *host
	unread []byte
	err    error // comes after what is unread
}

func (b *backupReader) Read(p []byte) (int, error) {
	if len(b.unread) == 0 && b.err == nil {
		var answer upgradeReply
		answer, b.err = b.from.upgrade(stepBackup)
		b.unread = answer.Backup
		if b.err == nil && len(b.unread) == 0 {
			b.err = io.EOF
		}
	}
	if len(b.unread) == 0 {
		return 0, b.err
	}

	n := copy(p, b.unread)
	b.unread = b.unread[n:]
	return n, nil
}
