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

// program is the program that embeds the broker, as the owner of a client. The client's connection then has a method
//
//	Program() string
//
// that returns a name. Such a client needs no login and no permissions; limits on connections, rates and keep alives do not
// apply to it.
//
// If the connection also has a method
//
//	Ordered(code mqtt.ReasonCode, index uint64, number uint32, at time.Time)
//
// it is called on the apply goroutine once for each PUBLISH of the connection, in their order, when the message is ordered or
// refused. It must not block. For an ordered message the code is that of its PUBACK, and index and consensus time are the same on
// all nodes. A refused message, which was not and will not be ordered, has a code of 0x80 or above, and index and time are zero;
// so they are, with Success, for a repeated PUBLISH at QoS 2. If the node stops first, Ordered is not called.
type program struct {
	ordered func(code mqtt.ReasonCode, index uint64, number uint32, at time.Time) // nil: the program does not want results

	mu       sync.Mutex
	underway []*followed // publishes whose results were not told, in their order; guarded by mu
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

// placed is the result of a publish.
type placed struct {
	code   mqtt.ReasonCode
	index  uint64 // only of one that is ordered, as at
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

// settle records the result of a publish, unless it is known, and reports whether it can be told now.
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

// follows returns the publish and the program that wants to know its result, or nil.
func follows(token replica.Token) (*followed, *program) {
	if f, ok := token.Owner.(*followed); ok && f.client.program != nil && f.client.program.ordered != nil {
		return f, f.client.program
	}
	return nil, nil
}

// settled reports what the stream made of a publish.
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

// notOrdered reports that the reader's publish was refused, or repeated an earlier one.
func (u *publisher) notOrdered(token replica.Token, code mqtt.ReasonCode) {
	c := u.client
	traceRefused(token, code)
	if _, p := follows(token); p != nil {
		c.source.pause()
		u.settle(token, code)
	}
}

// settle is like notOrdered, for any goroutine except the apply goroutine, for which it waits.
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
