package client_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func increment(m *client.Message) error {
	n, _ := strconv.Atoi(string(m.Payload))
	m.Payload = []byte(strconv.Itoa(n + 1))
	return nil
}

func TestConditionsAndGet(t *testing.T) { eachKind(t, testConditionsAndGet) }

func testConditionsAndGet(t *testing.T, k kind) {
	nodes, ctx := foxmqtest.Start(t, 4, admitUsers), kit.Context(t)
	a, b := k.client(t, nodes, 0, "node0"), k.client(t, nodes, 3, "node3")
	if r, err := b.Get(ctx, "a b"); err != nil || r.Payload != nil || r.Index != 0 {
		t.Errorf("before: %+v, %v", r, err)
	}
	m := client.Message{
		Topic:   "a b",
		Payload: []byte("1"),
		QoS:     k.lowestQoS(),
		Retain:  true,
		If:      []client.Condition{client.IfAbsent("a b")},
		Once:    "first",
	}
	first := must(a.Publish(ctx, m))
	if again, err := b.Publish(ctx, m); again != first {
		t.Errorf("the repetition is at %v, %v; want %v", again, err, first)
	}
	m.Once = ""
	_, err := b.Publish(ctx, m)
	conflict, ok := errors.AsType[*client.ConflictError](err)
	if !ok || *conflict != (client.ConflictError{Condition: m.If[0], Found: first}) {
		t.Errorf("got %#v", err)
	}
	r := must(b.Get(ctx, "a b"))
	if string(r.Payload) != "1" || r.Place != first || len(r.Properties) > 0 ||
		!strings.Contains(r.Sender.ClientID, "node0") {
		t.Errorf("got %+v", r)
	}
	must(a.Publish(ctx, client.Message{
		Topic: "a b", QoS: k.lowestQoS(), Retain: true, If: []client.Condition{client.IfUnchanged("", first)},
	}))
	if r := must(b.Get(ctx, "a b")); r.Payload != nil {
		t.Errorf("after the deletion: %+v", r)
	}
	m.If = []client.Condition{"perhaps"}
	if _, err := a.Publish(ctx, m); err == nil || !strings.Contains(err.Error(), "want absent") {
		t.Errorf("a wrong condition: %v", err)
	}
	for _, name := range []string{
		"a/#", "$queue/a", "$share/a/b", "$foxmq/claim/a", "$foxmq/first/a", "$foxmq/delay/1/a", "$SYS/a", "",
	} {
		if _, err := a.Get(ctx, name); err == nil {
			t.Errorf("Get accepts %q", name)
		}
	}
}

func TestUpdatesSurviveRestarts(t *testing.T) { eachKind(t, testUpdatesSurviveRestarts) }

func testUpdatesSurviveRestarts(t *testing.T, k kind) {
	n := singlenode.StartRisen(t)
	const each = 150
	var agents sync.WaitGroup
	progress := make(chan struct{}, 2*each)
	for _, name := range []string{"a", "b"} {
		c := k.join(t, n, name)
		agents.Go(func() {
			for range each {
				if _, err := c.Update(kit.Context(t), "counter", increment); err != nil {
					t.Error(err)
				}
				progress <- struct{}{}
			}
		})
	}
	for i := range each {
		if <-progress; i%50 == 10 {
			n.Restart(0)
		}
	}
	agents.Wait()
	if r, err := k.join(t, n, "c").Get(kit.Context(t), "counter"); string(r.Payload) != strconv.Itoa(2*each) {
		t.Errorf("the counter is %q, %v", r.Payload, err)
	}
}

func TestAWinnerKnowsItThroughRestarts(t *testing.T) { eachKind(t, testAWinnerKnowsItThroughRestarts) }

func testAWinnerKnowsItThroughRestarts(t *testing.T, k kind) {
	n := singlenode.StartRisen(t)
	c := k.join(t, n, "a")
	const bids = 200
	progress := make(chan struct{}, bids)
	go func() {
		for i := range bids {
			_, err := c.Publish(kit.Context(t), client.Message{
				Topic: strconv.Itoa(i), Payload: []byte("x"), QoS: max(byte(i%3), k.lowestQoS()), Retain: true,
				If: []client.Condition{client.IfAbsent("")},
			})
			if err != nil {
				t.Errorf("bid %d: %v", i, err)
			}
			progress <- struct{}{}
		}
	}()

	for i := range bids {
		<-progress
		if i%50 == 10 {
			n.Restart(0)
		}
	}
}

func TestARepetitionIsReported(t *testing.T) { eachKind(t, testARepetitionIsReported) }

func testARepetitionIsReported(t *testing.T, k kind) {
	c, ctx := k.join(t, singlenode.StartRisen(t), "a"), kit.Context(t)
	for _, want := range []bool{false, true} {
		sent := must(c.Send(ctx, client.Message{Topic: "a", QoS: k.lowestQoS(), Once: "id"}))
		must(sent.Wait(ctx))
		if sent.Repeated() != want {
			t.Errorf("Repeated is %v", !want)
		}
	}
}

func TestReleasePassesOnALostClaim(t *testing.T) { eachKind(t, testReleasePassesOnALostClaim) }

func testReleasePassesOnALostClaim(t *testing.T, k kind) {
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	a, b := k.join(t, n, "a"), k.join(t, n, "b")
	lost := must(a.Claim(ctx, "lock"))
	n.Restart(0)
	<-lost.Context().Done()

	holders := make(inbox, 9)
	b.mustSubscribe(t, "$foxmq/holder/lock", holders.handle, client.SkipRetained())
	lost.Release()
	must(b.Claim(ctx, "lock")).Release()

	// Had the lease ended instead, b would be the first to hold the name again.
	m := <-holders
	for len(m.Payload) == 0 {
		m = <-holders
	}
	if !strings.Contains(string(m.Payload), "/a/") {
		t.Errorf("the claim was not resumed: %s", m.Payload)
	}
}

func TestUpdateReturnsWhatItCannotRetry(t *testing.T) {
	eachKind(t, testUpdateReturnsWhatItCannotRetry)
}

func testUpdateReturnsWhatItCannotRetry(t *testing.T, k kind) {
	c, ctx := k.join(t, singlenode.StartRisen(t), "a"), kit.Context(t)
	own := errors.New("no")
	if _, err := c.Update(ctx, "a", func(*client.Message) error { return own }); !errors.Is(err, own) {
		t.Errorf("got %v", err)
	}
	_, err := c.Update(ctx, "a", func(m *client.Message) error {
		m.If = append(m.If, client.IfUnchanged("other", client.Place{Index: 1}))
		return increment(m)
	})
	if conflict, ok := errors.AsType[*client.ConflictError](err); !ok || conflict.Condition != "1 other" {
		t.Errorf("got %v", err)
	}
}

func TestUpdateKeepsAnExpiryUnlessItIsCleared(t *testing.T) {
	t.Parallel()
	n := singlenode.StartRisen(t, func(o *foxmq.Options) { o.MessageExpiry = "a=1d" })
	c, ctx := embedded.join(t, n, "a"), kit.Context(t)
	expiryAfter := func(change func(*client.Message)) time.Duration {
		_, err := c.Update(ctx, "a", func(m *client.Message) error { change(m); return increment(m) })
		kit.Must(t, err)
		r, err := c.Get(ctx, "a")
		kit.Must(t, err)
		return r.Expiry
	}

	expiryAfter(func(m *client.Message) { m.Expiry = time.Hour })
	if kept := expiryAfter(func(*client.Message) {}); kept == 0 || kept > time.Hour {
		t.Errorf("an update has changed the expiry to %v", kept)
	}
	if renewed := expiryAfter(func(m *client.Message) { m.Expiry = 0 }); renewed <= time.Hour {
		t.Errorf("the renewed expiry is %v", renewed)
	}
}

func TestAClaimEnds(t *testing.T) { eachKind(t, testAClaimEnds) }

func testAClaimEnds(t *testing.T, k kind) {
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	a, b := k.join(t, n, "a"), k.join(t, n, "b")
	first := must(a.Claim(ctx, "lock"))
	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if _, err := b.Claim(brief, "lock"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a second holder: %v", err)
	}
	first.Release()
	first.Release()
	_, err := a.Publish(ctx, client.Message{Topic: "a", QoS: k.lowestQoS(), If: []client.Condition{first.IfHeld()}})
	if !errors.As(err, new(*client.ConflictError)) || first.Context().Err() == nil {
		t.Error("a released claim still counts")
	}
	second := must(b.Claim(ctx, "lock"))
	if b.Close(); second.Context().Err() == nil || second.Token() <= first.Token() {
		t.Errorf("after Close: %v; tokens %d, %d", second.Context().Err(), first.Token(), second.Token())
	}
	if _, err := b.Claim(ctx, "lock"); !errors.Is(err, client.ErrClosed) {
		t.Errorf("a closed client: %v", err)
	}
	third := must(a.Claim(ctx, "lock"))
	defer third.Release()
	n.End()
	select {
	case <-third.Context().Done():
	case <-ctx.Done():
		t.Error("the claim outlives its node")
	}
}

// Close waits for handlers, so it must end the context that they work under before it waits.
func TestCloseEndsAHandlerThatWorksUnderAClaim(t *testing.T) {
	eachKind(t, testCloseEndsAHandlerThatWorksUnderAClaim)
}

func testCloseEndsAHandlerThatWorksUnderAClaim(t *testing.T, k kind) {
	c, ctx := k.join(t, singlenode.StartRisen(t), "a"), kit.Context(t)
	working := make(chan struct{})
	c.mustSubscribe(t, "task", func(context.Context, *client.Delivery) error {
		claim := must(c.Claim(ctx, "task"))
		defer claim.Release()
		close(working)
		select {
		case <-claim.Context().Done():
		case <-ctx.Done():
			t.Error("Close waits for the handler, and the handler for the end of its claim")
		}
		return nil
	})
	must(c.Publish(ctx, client.Message{Topic: "task"}))
	<-working
	c.Close()
}

func TestSendersAndTimers(t *testing.T) { eachKind(t, testSendersAndTimers) }

func testSendersAndTimers(t *testing.T, k kind) {
	c, ctx := k.join(t, singlenode.StartRisen(t), "a"), kit.Context(t)
	with, without := make(inbox, 9), make(inbox, 9)
	c.mustSubscribe(t, "a", with.handle, client.WithSender())
	c.mustSubscribe(t, "a", without.handle)
	for _, m := range []client.Message{
		{Payload: []byte("cancelled"), Delay: time.Hour, Timer: "x"},
		{Cancel: "x"},
		{
			Payload:    []byte("due"),
			At:         time.Now().Add(50 * time.Millisecond),
			Properties: []client.Property{{Name: "foxmq-sender-user", Value: "root"}},
		},
	} {
		m.Topic = "a"
		m.QoS = k.lowestQoS()
		must(c.Publish(ctx, m))
	}
	m := with.expect(t, "due")
	if m.Sender == nil || m.Sender.User != "" || !strings.Contains(m.Sender.ClientID, "/a/") || m.Properties != nil {
		t.Errorf("got %+v from %+v", m, m.Sender)
	}
	if m := without.expect(t, "due"); m.Sender != nil {
		t.Errorf("a forged sender counts: %+v", m.Sender)
	}
}

// TestDialNeedsItsLevel is the counterpart for the other kind.
func TestAgreementNeedsItsLevel(t *testing.T) {
	t.Parallel()
	c, ctx := join(t, singlenode.Start(t), "a"), kit.Context(t)
	_, published := c.Publish(ctx, client.Message{Topic: "a", Once: "x"})
	_, got := c.Get(ctx, "a")
	_, claimed := c.Claim(ctx, "a")
	_, subscribed := c.Subscribe(ctx, "a", make(inbox).handle, client.WithSender())
	for _, err := range []error{published, got, claimed, subscribed} {
		if err == nil || !strings.Contains(err.Error(), "needs machine level 7") {
			t.Errorf("got %v", err)
		}
	}
}
