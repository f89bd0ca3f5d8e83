package client

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A server that hangs looks like one that is slow. So a client keeps waiting for it, and meanwhile
// tries the others on extra connections, its "scouts". It gives up early only if one of those works
// first. A scout has no will and its own client id, so that it takes no session over.

// scoutAfter is how long a server may take to accept a client before the first scout starts.
const scoutAfter = time.Second

// ErrSkipped means that a client has stopped waiting for a server, because another one works.
var ErrSkipped = errors.New("no answer yet, but another server answers")

// Alternatives are the servers that a client may use instead of the present one. The methods may be
// called from any goroutine.
type Alternatives interface {
	// Others returns them. After a call of prefer, DialConfig.Retry moves to the one at that index.
	Others(ctx context.Context) (servers []Dialer, prefer func(index int))
}

// openOrSkip is like open, but returns ErrSkipped if a scout is faster.
func (d *DialConfig) openOrSkip(ctx context.Context, o *Options) (*Client, error) {
	if d.Alternatives == nil {
		return d.open(ctx, o)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	found := make(chan func(), 1)
	config := *d // the scouts may outlive this call by a moment
	go config.sendScouts(ctx, func(prefer func()) {
		pace.TrySend(found, prefer)
		cancel(ErrSkipped)
	})

	c, err := d.open(ctx, o)
	cancel(nil)
	if err == nil || !errors.Is(context.Cause(ctx), ErrSkipped) {
		return c, err
	}

	prefer := <-found
	prefer()
	return nil, ErrSkipped
}

// sendScouts starts one scout after the other, until ctx ends. Each that succeeds calls works.
func (d *DialConfig) sendScouts(ctx context.Context, works func(prefer func())) {
	wait := scoutAfter
	deadline, _ := ctx.Deadline()
	for _, end := range []time.Time{deadline, d.Deadline} {
		if left := time.Until(end); left > 0 {
			wait = min(wait, left/4)
		}
	}
	if !pace.Sleep(ctx, wait) {
		return
	}

	servers, prefer := d.Alternatives.Others(ctx)
	for i, server := range servers {
		go func() {
			// The server needs a moment to notice that the scout has left. Until then, a limit on the
			// connections of a user or an address could keep the client out.
			if d.scout(ctx, server, wait) && pace.Sleep(ctx, min(shortestPause, wait/4)) {
				works(func() { prefer(i) })
			}
		}()
		if !pace.Sleep(ctx, wait/time.Duration(len(servers))) {
			return
		}
	}
}

// scout reports whether a server accepts the client's login and, if that can be told, has a quorum.
//
// A refused login counts too, once the other servers have had twice the wait to do better. Either
// the login needs the client's own id, or the user should learn that it is wrong.
func (d *DialConfig) scout(ctx context.Context, server Dialer, wait time.Duration) bool {
	o := d.sideOptions()
	o.Version = d.Options.Version
	if o.ClientID == "" && o.Version == mqtt.V31 { // its servers assign no ids
		o.ClientID = rand.Text()[:23]
	}

	config := DialConfig{Dial: server}
	c, err := config.open(ctx, o)
	if IsWrongNode(err) {
		return false
	}
	if hasCode(err, mqtt.NotAuthorized) || hasCode(err, mqtt.BadUserNameOrPassword) {
		return pace.Sleep(ctx, 2*wait)
	}
	if err != nil {
		return hasCode(err, mqtt.ClientIdentifierNotValid) // the client's own id may be valid
	}
	defer c.leave()
	return c.level() == 0 || c.Probe(ctx) == nil
}
