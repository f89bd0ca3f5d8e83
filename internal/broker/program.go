package broker

import (
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
)

// programIDs is the prefix of client ids that are reserved for programs that embed a node.
const programIDs = topic.ProgramPrefix

// program represents the program that embeds the broker, as the owner of a client. A client belongs to it if its connection has a
// method
//
//	Program() string
//
// that returns a name. Such a client needs no login and no permissions; limits on connections, rates and keep alives do not apply
// to it.
//
// The connection may also have a method
//
//	Ordered(code mqtt.ReasonCode, index uint64, number uint32, at time.Time)
//
// which is called on the apply goroutine once for each PUBLISH, in the order of the publishes, and must not block. For an ordered
// message, code is that of its PUBACK, and index and time are the same on all nodes. For a refused message, which will never be
// ordered, code is 0x80 or above, and index and time are zero. A repeated PUBLISH at QoS 2 gets Success, also with zero index and
// time. If the node stops first, Ordered is not called.
type program struct {
	ordered func(code mqtt.ReasonCode, index uint64, number uint32, at time.Time) // nil: the program does not want results

	mu       sync.Mutex
	underway []*followed // publishes whose results were not reported yet, oldest first; guarded by mu
}

// programOf returns the program that a connection belongs to, or nil.
func programOf(conn net.Conn) *program {
	named, ok := conn.(interface{ Program() string })
	if !ok || named.Program() == "" {
		return nil
	}
	p := &program{}
	if asks, ok := conn.(interface {
		Ordered(code mqtt.ReasonCode, index uint64, number uint32, at time.Time)
	}); ok {
		p.ordered = asks.Ordered
	}
	return p
}

// takesID reports whether the client may use the client id: programs must use the reserved prefix, and others must
// not.
func (p *program) takesID(id string) bool { return strings.HasPrefix(id, programIDs) == (p != nil) }

type placed struct {
	code   mqtt.ReasonCode
	index  uint64 // index, number and at are set only if the publish was ordered
	number uint32
	at     time.Time
}

// follow starts to track a publish of the program's client.
func (p *program) follow(c *client) *followed {
	f := &followed{client: c}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.underway = append(p.underway, f)
	return f
}

// settle records the result of a publish, unless it already has one. It reports whether this is the oldest publish, so that the
// result can be reported now.
func (p *program) settle(f *followed, to placed) (now bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.settled {
		return false
	}
	f.settled, f.placed = true, to
	return p.underway[0] == f
}

// tell reports the results of the oldest publishes to the program. It runs on the apply goroutine.
func (p *program) tell() {
	for f := p.next(); f != nil; f = p.next() {
		p.ordered(f.placed.code, f.placed.index, f.placed.number, f.placed.at)
	}
}

func (p *program) next() (f *followed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.underway) == 0 || !p.underway[0].settled {
		return nil
	}
	f, p.underway[0] = p.underway[0], nil
	p.underway = p.underway[1:]
	return f
}

// follows returns the publish of a token and the program that wants its result, or nil if no program does.
func follows(token replica.Token) (*followed, *program) {
	if f, ok := token.Owner.(*followed); ok && f.client.program != nil && f.client.program.ordered != nil {
		return f, f.client.program
	}
	return nil, nil
}

// settled passes the result of an ordered publish to the program that wants it, if any.
func settled(f *followed, r *replica.Result) {
	_, p := follows(r.Token)
	if p == nil {
		return
	}
	to := placed{code: codeOfOutcome(r.Outcome)}
	if r.Outcome == replica.Applied {
		at := placeOfPublish(r)
		to.code, to.index, to.number, to.at = acceptance(r), at.index, at.number, orderTime(at.time)
	}
	if p.settle(f, to) {
		p.tell()
	}
}

// codeOfOutcome returns the reason code for the outcome of a publish.
func codeOfOutcome(outcome replica.Outcome) mqtt.ReasonCode {
	switch outcome {
	case replica.Applied, replica.Repeated:
		return mqtt.Success
	case replica.Stale:
		return mqtt.SessionTakenOver
	default:
		return mqtt.QuotaExceeded
	}
}

// orderTime converts a consensus time. The result is the same on all nodes, whatever their clocks show.
func orderTime(at int64) time.Time { return time.Unix(0, at).UTC() }

// notOrdered tells traces and the program that a publish was refused, or repeats an earlier one. Only the reader calls it.
func (u *publisher) notOrdered(token replica.Token, code mqtt.ReasonCode) {
	c := u.client
	traceRefused(token, code)
	if _, p := follows(token); p != nil {
		c.source.pause()
		u.settle(token, code)
	}
}

// settle tells the program that a publish will not be ordered. It waits for the apply goroutine, so that goroutine must not call
// it.
func (u *publisher) settle(token replica.Token, code mqtt.ReasonCode) {
	c := u.client
	if f, p := follows(token); p != nil && p.settle(f, placed{code: code}) {
		_ = c.broker.config.State.Do(func(*replica.Machine) { p.tell() }) // fails only if the node has stopped
	}
}

// codeOf returns the reason code of an error that refused a publish and ends the connection.
func codeOf(err error) mqtt.ReasonCode {
	var refusal *mqtt.Error
	switch {
	case errors.As(err, &refusal):
		return refusal.Code
	case errors.Is(err, errTooFast):
		return mqtt.MessageRateTooHigh
	case errors.Is(err, errDenied):
		return mqtt.NotAuthorized
	default:
		return mqtt.ServerUnavailable
	}
}
