package client

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Claim elects one of several clients that want the same persistent session; the others stand by. MQTT alone gives the session to
// whoever connects last, so two such clients would take it from each other for ever.
//
// A retained message on the claim's topic says whether the session is held or free. A client that wants the session subscribes to
// the topic and publishes a request there. All clients see the requests in the same order, and the first request after the session
// has become free wins. The holder's will marks the session as free, however its connection ends.
type Claim struct {
	topic  string
	holder string // identifies this client
	known  bool   // some client has held the session before
	pause  time.Duration
	// standsBy is called when another client holds the session, or requested it first.
	standsBy func()
}

const (
	sessionFree = "free"
	sessionHeld = "held by " // followed by the holder's id
	question    = "?"        // followed by the requester's id
)

const (
	// willDelay is how many seconds the holder may be disconnected before another client takes over.
	willDelay = 1
	// claimPatience is how long the winner may take to connect before the others request the session again.
	claimPatience = 5 * time.Second
	// takenOverPause is the minimum pause after another client has taken the session over.
	takenOverPause = time.Second
)

// NewClaim returns a Claim that uses the topic for its election.
func NewClaim(topic string) *Claim { return &Claim{topic: topic, holder: rand.Text()} }

// will returns the will that marks the session as free. The server does not publish it while another connection has the session.
func (c *Claim) will() *mqtt.Will {
	return &mqtt.Will{Topic: c.topic, Payload: []byte(sessionFree), QoS: 1, Retain: true, Delay: willDelay}
}

// hold publishes that this client holds the session, on the session's connection. It has no effect if another connection has taken
// the session since.
func (c *Claim) hold(_ context.Context, conn *Client) error {
	c.known = true
	return conn.Send(&mqtt.Publish{Topic: c.topic, Payload: []byte(sessionHeld + c.holder), QoS: 1, Retain: true}, nil)
}

// release publishes that the session is free.
func (c *Claim) release(conn *Client) {
	_ = conn.Send(&mqtt.Publish{Topic: c.topic, Payload: []byte(sessionFree), QoS: 1, Retain: true}, nil) // if this fails, the will says the same
}

// await returns when this client has won the election. Reached says that the server has accepted it before.
func (c *Claim) await(ctx context.Context, link *Link, reached bool) error {
	for pause := shortestPause; ; pause = min(2*pause, longestPause) {
		err := c.watch(ctx, link)
		if err == nil || ctx.Err() != nil || hopeless(err, reached) {
			return err
		}
		if !sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// rest pauses after the client has lost its connection, perhaps to another client. It returns false if ctx ends.
func (c *Claim) rest(ctx context.Context, takenOver bool, connected time.Duration) bool {
	if connected > c.pause {
		c.pause = 0
	}
	c.pause = min(max(2*c.pause, shortestPause), longestPause)
	if takenOver {
		c.pause = max(c.pause, takenOverPause)
	}
	return sleep(ctx, c.pause+mathrand.N(c.pause))
}

// watch takes part in the election over one separate connection, until this client wins or the connection fails.
func (c *Claim) watch(ctx context.Context, link *Link) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	words := make(chan string)
	o := link.Options
	o.ClientID, o.SessionExpiry, o.Ping = "", 0, true
	o.OnMessage = func(p *mqtt.Publish) {
		select {
		case words <- string(p.Payload):
		case <-ctx.Done():
		}
	}
	conn, err := link.connect(ctx, &o)
	if err != nil {
		return err
	}
	defer conn.leave()
	defer cancel() // runs before leave, which waits for the reading goroutine, which may be blocked on messages
	subscribed := make(chan error, 1)
	go func() { subscribed <- conn.Subscribe(ctx, c.topic, 1) }()
	e := election{claim: c, ask: func() error {
		return conn.Send(&mqtt.Publish{Topic: c.topic, Payload: []byte(question + c.holder), QoS: 1}, nil)
	}}
	patience := time.NewTicker(claimPatience)
	defer patience.Stop()
	for !e.won {
		var err error
		select {
		case err = <-subscribed:
			if err == nil {
				err = e.ask()
			}
		case word := <-words:
			err = e.hear(word)
		case <-patience.C:
			err = e.askAgain()
		case <-conn.Done():
			err = conn.Err()
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			return fmt.Errorf("watch %s: %w", c.topic, err)
		}
	}
	return nil
}

// election is what a client that wants the session has learned from the claim's topic.
type election struct {
	claim *Claim
	ask   func() error
	asked bool   // this client's request has come back, so any retained message has arrived too
	state string // the retained message; "" if there is none
	first string // the first requester since state arrived; "" if there is none
	won   bool
}

// free reports whether nobody else has the session.
func (e *election) free() bool {
	holder, held := strings.CutPrefix(e.state, sessionHeld)
	return !held || holder == e.claim.holder
}

// hear handles a message on the claim's topic.
func (e *election) hear(word string) error {
	asker, asks := strings.CutPrefix(word, question)
	if !asks {
		e.state, e.first = word, ""
		if e.asked && e.free() {
			return e.ask()
		}
		return nil
	}
	if e.first == "" {
		e.first = asker
	}
	if asker == e.claim.holder {
		e.asked = true
		e.won = e.free() && e.first == asker
		e.claim.known = e.claim.known || e.state != ""
		if !e.won {
			e.claim.standsBy()
		}
	}
	return nil
}

// askAgain repeats the request if the session is still free although the winner has had time to connect.
func (e *election) askAgain() error {
	if !e.asked || !e.free() {
		return nil
	}
	e.first = ""
	return e.ask()
}

// Forget deletes a persistent session with its queued messages, and the retained message on its claim's topic.
func Forget(ctx context.Context, link Link, clientID, topic string) error {
	o := link.Options
	o.ClientID = clientID
	conn, err := link.connect(ctx, &o)
	if err != nil {
		return err
	}
	defer conn.leave()
	return conn.Publish(ctx, topic, nil, 1, true)
}
