package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// deadlined is an answer that records its write deadline.
type deadlined struct {
	*httptest.ResponseRecorder
	until time.Time
}

func (d *deadlined) SetWriteDeadline(t time.Time) error { d.until = t; return nil }

// TestBackupMustBeRead: a client that reads too slowly, or not at all, is cut off.
func TestBackupMustBeRead(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	to := &deadlined{ResponseRecorder: httptest.NewRecorder()}
	s := &stream{to: to, control: http.NewResponseController(to)}
	for mib := range time.Duration(100) {
		if _, err := s.Write(make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
		if got, want := to.until.Sub(s.begun), backupSlack+(mib+1)*time.Second; got != want {
			t.Fatalf("%d MiB may take %v, want %v", mib+1, got, want)
		}
	}
}

func TestALargeBackupHasTimeToo(t *testing.T) {
	to := &deadlined{ResponseRecorder: httptest.NewRecorder()}
	s := &stream{to: to, control: http.NewResponseController(to), written: 1<<40 - 1}
	if _, err := s.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	if got, want := to.until.Sub(s.begun), backupSlack+1<<20*time.Second; got != want {
		t.Errorf("1 TiB may take %v, want %v", got, want)
	}
}
