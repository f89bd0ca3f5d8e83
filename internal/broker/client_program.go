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
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// programIDs is the prefix of client ids that are reserved for programs that embed a node.
const programIDs = topic.ProgramPrefix

// program represents the program that embeds the broker, as the owner of a client. A client belongs
// to it if its connection has a method
//
//	Program() string
//
// that returns a name. Such a client needs no login and no permissions; limits on connections,
// rates and keep alives do not apply to it. It is bound by trust.toml, though (trust_change.go).
//
// The connection may also have a method
//
//	Ordered(code mqtt.ReasonCode, index uint64, number uint32, at time.Time)
//
// which is called once for each PUBLISH, in the order of the publishes. It runs on the goroutine
// that applies ordered commands (the apply goroutine), and must not block. For an ordered message,
// code is the reason code of its PUBACK, and index and time are the same on all nodes. For a
// refused message, which will never be ordered, code is 0x80 or above, and index and time are zero.
// A repeated PUBLISH at QoS 2 gets Success, also with zero index and time. If the node stops first,
// Ordered is not called. A message that repeats an earlier one's user property foxmq-once gets
// Success and the position of the earlier one. For a refused or repeated message with
// instructions, and for one that a work queue has dropped, the optional method
//
//	Explained(reason string, properties mqtt.UserProperties)
//
// is called just before Ordered, with what PUBACK would say.
type program struct {
	ordered func(code mqtt.ReasonCode, index uint64, number uint32, at time.Time) // nil if the program wants no results

	explained func(reason string, properties mqtt.UserProperties) // may be nil

	mu       sync.Mutex
	underway []*trackedPublish // publishes whose results were not reported yet, oldest first; guarded by mu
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
	if asks, ok := conn.(interface {
		Explained(reason string, properties mqtt.UserProperties)
	}); ok {
		p.explained = asks.Explained
	}
	return p
}

// allowsID reports whether the client may use the client id: programs must use the reserved prefix,
// and others must not.
func (p *program) allowsID(id string) bool { return strings.HasPrefix(id, programIDs) == (p != nil) }

type publishResult struct {
	code   mqtt.ReasonCode
	index  uint64 // index, number and at are set only if the publish was ordered
	number uint32
	at     time.Time

	dropped effect.JobDrop
}

// track starts to track a publish of the program's client.
func (p *program) track(c *client) *trackedPublish {
	f := &trackedPublish{client: c}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.underway = append(p.underway, f)
	return f
}

// setResult records the result of a publish, unless it already has one. It reports whether f is the
// oldest publish whose result the program still awaits, so that the result can be reported now.
func (p *program) setResult(f *trackedPublish, to publishResult) (now bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.hasResult {
		return false
	}
	f.hasResult, f.result = true, to
	return p.underway[0] == f
}

// reportResults reports the results of the oldest publishes to the program. It runs on the
// apply goroutine.
func (p *program) reportResults() {
	for f := p.next(); f != nil; f = p.next() {
		if why, needed := f.explainResult(); needed && p.explained != nil {
			p.explained(why.reason, why.properties)
		}
		p.ordered(f.result.code, f.result.index, f.result.number, f.result.at)
	}
}

// explainResult returns what a program must know of its publish beyond the code and the position.
func (f *trackedPublish) explainResult() (why explanation, needed bool) {
	if f.instructed == nil {
		return explanation{}.withDrop(f.result.dropped), f.result.dropped.Happened
	}

	v := &f.instructed.verdict
	if !f.result.code.Failed() && !v.repeated && !v.dropped.Happened {
		return explanation{}, false
	}
	return v.explanation().withDrop(v.dropped), true
}

func (p *program) next() (f *trackedPublish) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.underway) == 0 || !p.underway[0].hasResult {
		return nil
	}
	f, p.underway[0] = p.underway[0], nil
	p.underway = p.underway[1:]
	return f
}

// trackedBy returns the publish that a token belongs to, and the program that wants its result.
// Both are nil if no program does.
func trackedBy(token effect.Token) (*trackedPublish, *program) {
	if f, ok := token.Owner.(*trackedPublish); ok && f.client.program != nil && f.client.program.ordered != nil {
		return f, f.client.program
	}
	return nil, nil
}

// reportOrdered passes the result of an ordered publish to the program that wants it, if any.
func reportOrdered(f *trackedPublish, r *effect.Result) {
	_, p := trackedBy(r.Token)
	if p == nil {
		return
	}
	to := publishResult{code: codeOfOutcome(r.Outcome), dropped: r.DroppedJob}
	if r.Outcome == effect.Applied || r.Outcome == effect.Repeated && r.Answer != nil {
		at := positionOfPublish(r)
		to.code, to.index, to.number, to.at = successCode(r), at.index, at.number, orderTime(at.time)
	}
	if r.Outcome == effect.Forbidden {
		to.code = mqtt.ServerUnavailable // the program sends it again, since its new role may allow it
	}
	if p.setResult(f, to) {
		p.reportResults()
	}
}

func codeOfOutcome(outcome effect.Outcome) mqtt.ReasonCode {
	switch outcome {
	case effect.Applied, effect.Repeated:
		return mqtt.Success
	case effect.Unmet:
		return mqtt.ImplementationSpecificError
	case effect.Stale:
		return mqtt.SessionTakenOver
	case effect.Forbidden:
		return mqtt.NotAuthorized
	default:
		return mqtt.QuotaExceeded
	}
}

// orderTime converts a consensus time. The result is the same on all nodes, whatever their
// clocks show.
func orderTime(at int64) time.Time { return time.Unix(0, at).UTC() }

// notOrdered is reportUnordered for the goroutine that reads the client's connection.
func (pub *publisher) notOrdered(token effect.Token, code mqtt.ReasonCode) mqtt.ReasonCode {
	if _, p := trackedBy(token); p != nil || instructedBy(token) != nil {
		pub.client.source.Pause()
	}
	code = pub.reportUnordered(token, code)
	pub.breakChainIfTemporary(token, code)
	return code
}

// reportUnordered tells the message tracer and the embedding program that a publish was refused, or
// repeats an earlier one. It returns the code for the acknowledgement. It waits for the apply
// goroutine, so never call it from there.
func (pub *publisher) reportUnordered(token effect.Token, code mqtt.ReasonCode) mqtt.ReasonCode {
	to := publishResult{code: code}
	if in := instructedBy(token); in != nil {
		pub.client.decideUnordered(in, code)
		if at := in.verdict.at; at.index > 0 {
			to = publishResult{code: mqtt.Success, index: at.index, number: at.number, at: orderTime(at.time)}
		}
	}
	traceRefused(token, to.code)
	if f, p := trackedBy(token); p != nil && p.setResult(f, to) {
		// Fails only if the node has stopped.
		_ = pub.client.withState(func(*replica.Machine) { p.reportResults() })
	}
	return to.code
}

// codeOf returns the reason code of an error that refused a publish and ends the connection.
func codeOf(err error) mqtt.ReasonCode {
	switch refusal, ok := errors.AsType[*mqtt.Error](err); {
	case ok:
		return refusal.Code
	case errors.Is(err, errTooFast):
		return mqtt.MessageRateTooHigh
	case errors.Is(err, errDenied):
		return mqtt.NotAuthorized
	default:
		return mqtt.ServerUnavailable
	}
}
