package files

import (
	"fmt"
	"io/fs"
	"maps"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

func TestRetrierRepeatsOnlyTheLastSaveOfAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRetrier(zap.NewNop())
		go r.Run(t.Context())

		room := time.Now().Add(time.Minute)
		saved := map[string]int{}
		save := func(name, content string, failure error) {
			err := r.Save(name, func() error {
				if time.Now().Before(room) {
					return fmt.Errorf("write: %w", failure)
				}
				saved[content]++
				return nil
			})
			if err == nil {
				t.Errorf("the save of %s does not return its error", content)
			}
		}

		save("token", "token", syscall.EDQUOT)
		save("rules", "old rules", syscall.ENOSPC)
		save("rules", "new rules", syscall.ENOSPC)
		save("book", "book", fs.ErrPermission)

		time.Sleep(2 * time.Minute)
		r.retry()
		if want := map[string]int{"token": 1, "new rules": 1}; !maps.Equal(saved, want) {
			t.Errorf("got %v, want %v", saved, want)
		}
	})
}
