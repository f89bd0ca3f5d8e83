package broker

import (
	"errors"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// disconnect is like client.close, with a given last packet. The detail is for operators, and may
// be "".
func (o *outbox) disconnect(why *cause.Cause, detail string, last mqtt.Disconnect) bool {
	// From now on a closed socket does not show that a holder has stopped: a proxy may close it.
	o.client.noteEnd(errClosing)

	// The log may block, and deliveries and the status would wait for mu meanwhile.
	var end *repeats.Close
	defer func() {
		if end != nil {
			o.client.logClose(end)
		}
	}()

	return o.finish(func(dst []byte, p phase) []byte {
		if p == connected {
			end = o.recordClose(why, detail)
		} else {
			o.client.handshake.interruptedBy = why
		}

		o.closedFor = last.Code
		if p == connecting {
			return o.appendInterruption(dst, why)
		}
		if isPlanned(last.Code) {
			dst = o.appendResults(dst)
		}

		if o.client.version != mqtt.V5 || last.Code == 0 {
			return dst
		}
		if last.ServerReference != "" && !o.fits(len(last.Append(nil, mqtt.V5))) { // [MQTT-3.1.2-24]
			last.ServerReference = ""
		}
		return last.Append(dst, mqtt.V5)
	})
}

// finish starts to close the connection, or returns false if it is closing already. The function
// last appends the final packet.
func (o *outbox) finish(last func(dst []byte, p phase) []byte) bool {
	defer o.client.exitOnPanic()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.phase == closing {
		return false
	}
	if o.writing || len(o.control) > 0 {
		o.noteActive()
	}
	o.control = last(o.control, o.phase)
	if o.phase == connected {
		o.report()
		o.unsent = o.session.Unsent()
		_, inFlight := o.session.Load()
		o.unacked = inFlight > 0
		o.abandon(o.session)
	}
	o.client.cancel()
	o.abandonUnordered()
	if o.phase == connecting {
		o.client.handshake.cancel()
	}
	o.phase = closing
	o.session = nil
	o.client.source.Deadlines.Finish(closeTimeout)
	o.wakeWriter()
	o.change.Broadcast()
	return true
}

// appendResults appends the results of publishes (foxmq-reply) that are still in the queue, which
// is about to be dropped. The caller holds mu.
func (o *outbox) appendResults(dst []byte) []byte {
	for e := range o.session.Queue() {
		if e.Message.isNotice() && e.Message.message.Topic == topic.Result {
			var p mqtt.Publish
			o.packet(&p, &session.Sending[outgoing]{Entry: *e}, 0)
			dst = p.Append(dst, o.client.version)
		}
	}
	return dst
}

// appendInterruption appends the CONNACK for a client that is closed while it connects, under the
// same conditions as client.refuse. The caller holds mu.
func (o *outbox) appendInterruption(dst []byte, why *cause.Cause) []byte {
	c := o.client
	refusal := mqtt.Connack{Code: interruptionCode(why)}
	if refusal.Code == 0 || !c.handshake.connectRead.Load() || c.broker.config.Logins.Silent() {
		return dst
	}

	connack := refusal.Append(nil, c.version)
	if !o.fits(len(connack)) {
		return dst
	}
	return append(dst, connack...)
}

// refuse starts to close a connection whose CONNECT has failed. A client that still waits for its
// CONNACK gets the answer, unless that is nil.
func (o *outbox) refuse(err error, answer *mqtt.Error) {
	o.finish(func(dst []byte, p phase) []byte {
		o.client.recordRefusal(err)
		if answer == nil || p != connecting {
			return dst
		}
		return o.appendRefusal(dst, err, answer)
	})
}

// appendRefusal appends a CONNACK with as much of the reason as the client accepts.
func (o *outbox) appendRefusal(dst []byte, err error, answer *mqtt.Error) []byte {
	c := o.client
	refusal := mqtt.Connack{Code: answer.Code, ServerReference: c.handshake.reference}
	connack := refusal.Append(nil, c.version)
	if _, explained := errors.AsType[willRefusal](err); explained {
		refusal.ReasonString = answer.Detail
	}
	if untrusted, byTrust := errors.AsType[forbiddenConnect](err); byTrust {
		told := untrusted.why.explanation()
		refusal.ReasonString = told.reason
		refusal.UserProperties = told.properties
	}
	if long := refusal.Append(nil, c.version); o.fits(len(long)) { // [MQTT-3.2.2-19]
		connack = long
	}

	if !o.fits(len(connack)) {
		return dst
	}
	return append(dst, connack...)
}

// noteSlow records that the connection is about to be closed because the client does not read.
func (o *outbox) noteSlow() {
	o.whileConnected(func() { o.slow = true })
}

// firstUnsent returns the number of the first delivery never sent. The connection must be closing.
func (o *outbox) firstUnsent() uint64 { return o.unsent }

// leftUnacked reports whether messages were in flight at the close. The connection must be closing.
func (o *outbox) leftUnacked() bool { return o.unacked }
