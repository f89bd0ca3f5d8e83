package remotes

import (
	"bytes"
	"net"
	"sync/atomic"
)

// Fault describes how a Relay, the proxy between a bridge and a server, misbehaves. The server does
// not get the data that triggers it.
type Fault struct {
	At     string // the fault triggers when the bridge sends this text; if empty, on any data in either direction
	Answer string // sent to the bridge in place of the server's answer
	Hang   bool   // after the fault the connection stays open but passes no data; otherwise it is closed

	// Reply is used instead of Answer and Hang if set, and the connection stays open. It returns
	// the answer for the bridge, and the data that the server still gets.
	Reply func(data []byte) (answer, rest []byte)
}

// Misbehave applies a fault to all connections until end is called.
func (r *Relay) Misbehave(f Fault) (end func()) {
	r.fault.Store(&f)
	return func() { r.fault.Store(nil) }
}

// link is one connection through a Relay.
type link struct {
	bridge net.Conn
	broken atomic.Bool
	tail   []byte // the last bytes that the bridge sent, kept because Fault.At may be split between two reads
}

// request returns the part of the bridge's data that the server gets. With a nil fault that is all
// of it.
func (l *link) request(f *Fault, data []byte) []byte {
	if l.broken.Load() {
		return nil
	}
	if f == nil {
		return data
	}
	seen := append(l.tail, data...)
	l.tail = seen[max(0, len(seen)-max(0, len(f.At)-1)):]
	switch {
	case !bytes.Contains(seen, []byte(f.At)):
		return data
	case f.Reply != nil:
		answer, rest := f.Reply(data)
		_, _ = l.bridge.Write(answer) // the next read notices a failure
		return rest
	}
	l.fail(f)
	return nil
}

// passesAnswer reports whether the server's data may go to the bridge. A fault with an empty At
// breaks the link here.
func (l *link) passesAnswer(f *Fault) bool {
	if f != nil && f.At == "" {
		l.fail(f)
	}
	return !l.broken.Load()
}

func (l *link) fail(f *Fault) {
	if l.broken.Swap(true) {
		return
	}
	if _, err := l.bridge.Write([]byte(f.Answer)); err != nil || !f.Hang {
		l.bridge.Close()
	}
}
