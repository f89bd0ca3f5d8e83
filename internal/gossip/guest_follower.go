package gossip

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quic-go/quic-go"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// serveFollower serves a follower's connection until it ends, and returns how to close it.
func (g *guest) serveFollower() *refusal {
	t, table := g.t, &g.t.guests.followers
	number, admission := t.cfg.Followers.Admission(g.key)
	if admission != Admitted {
		return admission.refusal()
	}
	if !ticketOf(g.conn).forGuest {
		for _, p := range withoutSelf(t.peers()) {
			p.forgetAddress(addrPort(g.conn.RemoteAddr()))
		}
		return dialAgain
	}

	c, no := g.readFollowerHello()
	if no != nil {
		return no
	}
	f := Follower{Number: number, Key: g.key, Addr: g.conn.RemoteAddr().String()}
	entry, old, no := table.adopt(f, c)
	if no != nil {
		t.logRefusal(f, no)
		return no
	}
	defer table.release(entry, c)

	ticketOf(g.conn).release()
	if old != nil {
		old.close(codeReplaced, c.replaces(old))
	}
	t.checkAdmission(number, g.key) // a removal since the first check has not found it in the table

	// The hello tells the follower that it has a place.
	if err := writeHello(c.stream, t.hello(c.generation)); err != nil {
		return &refusal{codeUnresponsive, "the hello could not be sent"}
	}
	stopWatching := t.watchLosses(g.link, &t.guests.counters, &t.guests.fullLinks)
	defer stopWatching()

	t.log.Debug("follower connected", f.fields()...)
	t.wg.Go(func() { g.serveBypasses(f) })
	g.serveStreams(f, entry.requests)
	t.log.Debug("follower disconnected", f.fields(zap.NamedError("reason", context.Cause(g.conn.Context())))...)
	return &refusal{codeLost, "connection ended"}
}

// readFollowerHello returns the connection that a follower's hello describes, or why it is refused.
func (g *guest) readFollowerHello() (*connection, *refusal) {
	stream, theirs, err := g.t.acceptHello(g.conn.Context(), g.conn)
	switch {
	case errors.Is(err, errHello):
		return nil, &refusal{codeMalformed, "malformed hello"}
	case err != nil:
		return nil, &refusal{codeUnresponsive, "no hello"}
	case theirs.Version != Version || theirs.Book != g.t.book:
		return nil, &refusal{codeRefused, "version or address book differs"}
	}
	return &connection{
		conn:       g.conn,
		stream:     stream,
		link:       g.link,
		since:      time.Now(),
		protocol:   protocolOf(g.conn),
		instance:   theirs.Instance,
		generation: theirs.Generation,
	}, nil
}

// fields returns the log fields that name the follower, and more.
func (f Follower) fields(more ...zap.Field) []zap.Field {
	return append([]zap.Field{zap.Int("follower", f.Number), zap.String("remote_addr", f.Addr)}, more...)
}

// fullHint is the advice if a member has no place for a follower.
const fullHint = "run fewer followers; if there are under 500 places, give the member more memory"

// logRefusal logs the refusals of an admitted follower that an operator must act on.
func (t *Transport) logRefusal(f Follower, no *refusal) {
	switch no.code {
	case codeFull:
		t.guests.full.warn(t.log, "no place for another follower",
			f.fields(zap.Int64("places", t.guests.followers.places.Load()), zap.String("hint", fullHint))...)
	case codeSuperseded:
		t.guests.double.warn(t.log, "two nodes use the key of a follower; the earlier one is refused",
			f.fields(zap.String("other_addr", doubleAddr(no.reason)))...)
	}
}

// serveStreams serves a follower's requests and streams until the connection ends.
func (g *guest) serveStreams(f Follower, requests *rate.Limiter) {
	var handlers sync.WaitGroup
	defer handlers.Wait()

	// QUIC may admit a new stream before the handler of the last one has returned.
	running := make(chan struct{}, followerStreams)
	for ctx := g.conn.Context(); pace.Send(ctx, running, struct{}{}); {
		stream, err := g.conn.AcceptStream(ctx)
		if err != nil {
			return
		}
		handlers.Go(func() {
			defer func() { <-running }()
			g.serveStream(f, stream, requests)
		})
	}
}

// serveStream serves one request or two-way stream, and closes both of its directions.
func (g *guest) serveStream(f Follower, stream *quic.Stream, requests *rate.Limiter) {
	t, ctx := g.t, stream.Context()
	defer stream.CancelRead(streamUnwanted)

	_ = stream.SetReadDeadline(time.Now().Add(t.exchangeTimeout(g.conn)))
	request, twoWay, err := readOpening(stream)
	if errors.Is(err, errRequest) {
		t.guests.malformed.warn(t.log, "malformed request from follower", f.fields(zap.Error(err))...)
		_ = g.conn.CloseWithError(codeMalformed, "malformed request")
		return
	}

	// Config.Questions has its own limit.
	question := err == nil && !twoWay && t.cfg.Questions != nil && t.cfg.Questions.Takes(request)
	if !question {
		err = errors.Join(err, requests.Wait(g.conn.Context()))
	}

	out := g.outlet(&t.guests.followerPacer)
	switch {
	case err != nil:
		stream.CancelWrite(streamLate)
	case twoWay:
		s := acceptDuplex(stream, t.cfg.StallTimeout)
		err = s.end(t.cfg.Followers.ServeStream(ctx, f, request, s))
	case question:
		r := newReply(out, stream)
		err = r.end(t.cfg.Questions.Serve(ctx, f.Number, request, r.buffer))
	default:
		out.live = t.cfg.Followers.Live(request)
		r := newReply(out, stream)
		err = r.end(t.cfg.Followers.ServeFollower(ctx, f, request, r.buffer))
	}
	if err != nil {
		t.log.Debug("follower's request not answered", f.fields(zap.Error(err))...)
	}
}
