package foxmq

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

// TestHooksSeeAndChangeMessages passes messages through two sets of hooks, as the broker does.
func TestHooksSeeAndChangeMessages(t *testing.T) {
	var seen []Message
	hooks := brokerHooks([]Hooks{
		{Publish: func(_ context.Context, _ *ClientInfo, m *Message) error { seen = append(seen, *m); return nil }},
		{Publish: func(_ context.Context, from *ClientInfo, m *Message) error {
			switch m.Topic {
			case "refused":
				return &ReasonError{Code: 0x97}
			case "changed":
				m.Topic, m.Payload, m.ContentType, m.Expiry = "other", []byte("y"), "text/plain", time.Minute
				m.Properties = append(m.Properties, Property{Name: "from", Value: from.ID})
			}
			return nil
		}},
	})
	publish := func(m command.Message) (command.Message, error) {
		err := hooks.Publish(t.Context(), &broker.ClientInfo{ID: "eve"}, &m)
		return m, err
	}
	plain := command.Message{Topic: "plain", Payload: []byte("x"), QoS: 1}
	if got, err := publish(plain); err != nil || !reflect.DeepEqual(got, plain) {
		t.Errorf("an untouched message becomes %+v, %v", got, err)
	}
	with, err := clientPackage.Packet(&Message{Topic: "with", Properties: []Property{{Name: "a", Value: "1"}}})
	if err != nil {
		t.Fatal(err)
	}
	rich := command.Message{Topic: "with", HasExpiry: true, Expiry: 3600, Properties: with.Forward}
	if got, err := publish(rich); err != nil || !reflect.DeepEqual(got, rich) {
		t.Errorf("one with properties becomes %+v, %v", got, err)
	}
	got, err := publish(command.Message{Topic: "changed", Payload: []byte("x")})
	f, bad := mqtt.ParseForward(got.Properties)
	if err != nil || bad != nil || got.Topic != "other" || string(got.Payload) != "y" ||
		f.ContentType != "text/plain" ||
		!got.HasExpiry || got.Expiry != 60 || len(f.UserProperties) == 0 {
		t.Errorf("a changed message becomes %+v, %v, %v", got, err, bad)
	}
	_, err = publish(command.Message{Topic: "refused"})
	if refused, ok := errors.AsType[*mqtt.Error](err); !ok || refused.Code != mqtt.QuotaExceeded {
		t.Errorf("a refusal is %v", err)
	}
	want := []Message{
		{Topic: "plain", Payload: []byte("x"), QoS: 1},
		{Topic: "with", Expiry: time.Hour, Properties: []Property{{Name: "a", Value: "1"}}},
		{Topic: "changed", Payload: []byte("x")},
		{Topic: "refused"},
	}
	if !reflect.DeepEqual(seen, want) {
		t.Errorf("the first hook sees\n%+v\nwant\n%+v", seen, want)
	}
}

func TestOnlyOpenAloneMakesASuperuser(t *testing.T) {
	for _, g := range []Grant{
		{Open: true},
		{Open: true, Rules: []Rule{}},
		{Open: true, Rules: []Rule{{Publish: true, Filter: "a"}}},
	} {
		h := Hooks{Authenticate: func(context.Context, *Login) (*Grant, error) { return &g, nil }}
		granted, err := brokerHooks([]Hooks{h}).Authenticate(t.Context(), &broker.Attempt{})
		if err != nil {
			t.Fatal(err)
		}
		rules, err := users.NewRules(granted.Rules, granted.Open)
		if err != nil || rules.MayAddress("u", "c", "$to/other", 1, false) != (g.Rules == nil) ||
			!rules.MayPublish("u", "c", "b", 1, false) {
			t.Errorf("%+v becomes %+v, %v", g, granted, err)
		}
	}
}

func TestSetsOfHooksAreCalledInOrder(t *testing.T) {
	var calls []string
	set := func(name string, result error) Hooks {
		called := func() error { calls = append(calls, name); return result }
		return Hooks{
			Authenticate: func(context.Context, *Login) (*Grant, error) { return &Grant{User: name}, called() },
			Subscribe:    func(context.Context, *ClientInfo, *SubscribeRequest) error { return called() },
			Connected:    func(context.Context, *ClientInfo) { _ = called() },
		}
	}
	ctx, c := t.Context(), &broker.ClientInfo{}
	hooks := brokerHooks([]Hooks{set("a", ErrPass), {}, set("b", nil), set("c", nil)})
	if g, err := hooks.Authenticate(ctx, &broker.Attempt{}); err != nil || g.User != "b" {
		t.Errorf("the grant is %+v, %v", g, err)
	}
	if hooks.Subscribe(ctx, c, &mqtt.Subscription{}) == nil {
		t.Error("the first set's refusal is lost")
	}
	hooks.Connected(ctx, c)
	if want := []string{"a", "b", "a", "a", "b", "c"}; !reflect.DeepEqual(calls, want) {
		t.Errorf("the calls are %v, want %v", calls, want)
	}
	if hooks.Publish != nil || hooks.Delivered != nil || hooks.Disconnected != nil {
		t.Error("a hook that no set has is not nil")
	}
}

func TestAStuckEventHookHoldsUpNothing(t *testing.T) {
	for size, fit := range map[int]int{0: maxEvents, maxEventBytes / 8: 8} {
		synctest.Test(t, func(t *testing.T) {
			var to broker.Hooks
			core, logged := observer.New(zap.ErrorLevel)
			stuck := make(chan struct{})
			defer close(stuck)
			e := newEvents(hookList{{Retained: func(context.Context, *Message) { <-stuck }}}, &to, zap.New(core))
			m := &command.Message{Payload: make([]byte, size)}
			for range fit + 1 {
				to.Retained(m)
			}
			if len(e.waiting) != fit || logged.Len() != 1 {
				t.Errorf("%d events wait, want %d; %d log lines", len(e.waiting), fit, logged.Len())
			}
			stop := e.start()
			synctest.Wait()
			to.Retained(m) // while the hook is stuck
			stop()
		})
	}
}
