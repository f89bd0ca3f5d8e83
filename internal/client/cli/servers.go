package cli

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/foxmq/foxmq/internal/client/endpoint"
)

// servers are the servers that a client may use. It uses one at a time, and the next one when that fails. Only the goroutine that
// reconnects calls the methods.
type servers struct {
	all    []*endpoint.Endpoint
	at     int // index of the current server
	failed int // failures so far; only matters before the first connection
	tell   func(string)
	told   map[string]time.Time // when each message was last shown
}

// repeatAfter is the time before the same failure is shown again.
const repeatAfter = time.Minute

func (s *servers) dial(ctx context.Context) (net.Conn, error) { return s.all[s.at].Dial(ctx) }

// retry switches to the next server. A client that has never connected gives up when all servers have failed.
func (s *servers) retry(err error, reached bool) bool {
	if s.failed++; !reached && s.failed == len(s.all) {
		return false
	}
	failed := s.all[s.at]
	s.at = (s.at + 1) % len(s.all)
	what := fmt.Sprintf("%s: %v; connecting to %s", failed, cause(err), s.all[s.at])
	if time.Since(s.told[what]) > repeatAfter {
		s.told[what] = time.Now()
		s.tell(what)
	}
	return true
}
