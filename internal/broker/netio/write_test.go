package netio

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWriteLastsWhileTheClientReads(t *testing.T) {
	const kilobytes = 256
	for reads, want := range map[int]error{kilobytes: nil, 100: os.ErrDeadlineExceeded, 0: os.ErrDeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer ours.Close()

			var taken atomic.Uint64
			go func() {
				for range reads {
					time.Sleep(time.Second)
					n, _ := theirs.Read(make([]byte, 1000))
					taken.Add(uint64(n))
				}
			}()

			d := Deadlines{conn: ours}
			message := make([]byte, kilobytes*1000)
			n, err := d.write(message, 30*time.Second, func(net.Conn) uint64 { return taken.Load() })
			if n != reads*1000 || !errors.Is(err, want) {
				t.Errorf("the client reads %d kB: wrote %d bytes, error %v", reads, n, err)
			}
		})
	}
}
