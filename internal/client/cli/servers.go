package cli

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/foxmq/foxmq/internal/client/endpoint"
)

// servers are those that a client may use, one at a time. When one fails, it is the next one's turn. Its methods are called by the
// goroutine that keeps the connection.
type servers struct {
	all    []*endpoint.Endpoint
	at     int // whose turn it is
	failed int // how many did so in a row before the first connection
	tell   func(string)
	told   map[string]time.Time // by what was told
}

// repeatAfter is how long the same failure is not told again.
const repeatAfter = time.Minute

func (s *servers) dial(ctx context.Context) (net.Conn, error) { return s.all[s.at].Dial(ctx) }

// retry goes on to the next server. A client that none has served gives up when all have failed.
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
