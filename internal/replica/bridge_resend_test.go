package replica_test

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

func TestResendWaitsForItsLevel(t *testing.T) {
	resend := &replica.Resend{Name: "b", ID: "1", Message: replica.Message{Topic: "a"}}
	newBridged(t, level.Queues).expect(replica.Invalid, 0, resend)
}

// resendOracle says what Resend does to the retained topics.
type resendOracle struct {
	retained map[string]bool
	sends    bool
}

func (o *resendOracle) resend(c *replica.Resend) replica.Outcome {
	kept, m := replica.RefusedTopics("b")+c.ID, &c.Message
	leaves := m.Topic == replica.ResendPrefix+"b"
	switch {
	case m.Topic[0] == '$' && (!leaves || m.Retain):
		return replica.Invalid
	case !o.retained[kept]:
		return replica.Repeated
	case leaves && !o.sends:
		return replica.Unknown
	case m.Retain && !o.retained[m.Topic] && len(o.retained) == scriptLimits.Retained:
		return replica.Full
	case m.Retain:
		o.retained[m.Topic] = true
	}
	delete(o.retained, kept)
	return replica.Applied
}

// A message is either still set aside or published once, and a persistent session only gets one
// that came in.
func TestResendAgreesWithItsOracle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b, o := newBridged(t, level.Highest), &resendOracle{retained: map[string]bool{}}
		oneOf := func(texts ...string) string { return rapid.SampledFrom(texts).Draw(t, "") }
		b.expect(replica.Applied, 1, &replica.Connect{Connection: 1, ClientID: "watcher", Expiry: 99})
		b.expect(replica.Applied, 1, &replica.Subscribe{
			Connection: 1, Subscriptions: []replica.Subscription{{Filter: "#"}, {Filter: "$foxmq/#"}},
		})
		b.expect(replica.Applied, 0, &replica.Connect{Connection: 1, ClientID: "$foxmq/test", Clean: true})
		for range 30 {
			id := oneOf("1", "2", "3")
			switch oneOf("configure", "set aside", "set aside", "resend", "resend", "resend") {
			case "configure":
				specs := []replica.BridgeSpec{{Name: oneOf("b", "b", "c"), Sends: rapid.Bool().Draw(t, "")}}
				b.expect(replica.Applied, 0, &replica.SetBridges{Specs: specs})
				o.sends = specs[0].Name == "b" && specs[0].Sends
			case "set aside":
				m := replica.Message{Topic: replica.RefusedTopics("b") + id, Payload: []byte("x"), Retain: true}
				if b.apply(0, &replica.Publish{Connection: 1, Message: m}).Outcome == replica.Applied {
					o.retained[m.Topic] = true
				}
			default:
				c := &replica.Resend{Name: "b", ID: id, Message: replica.Message{
					Topic:   oneOf(replica.ResendPrefix+"b", "a", "b", "c", replica.ResendPrefix+"c", "$to/watcher"),
					Payload: []byte("x"),
					Retain:  rapid.Bool().Draw(t, ""),
				}}
				var want, got []replica.Kind
				outcome, res := o.resend(c), b.apply(2, c)
				if outcome == replica.Applied {
					if want = append(want, replica.Deliver); c.Message.Topic[0] != '$' {
						want = append(want, replica.Send)
					}
				}
				for _, e := range res.Effects {
					got = append(got, e.Kind)
				}
				if res.Outcome != outcome || !slices.Equal(got, want) {
					t.Fatalf("%+v: outcome %d with %v, want %d with %v", c, res.Outcome, got, outcome, want)
				}
			}
			retained := map[string]bool{}
			for _, filter := range []string{"#", "$foxmq/#"} {
				b.live.Retained(filter, "", func(r replica.Retained) bool {
					retained[r.Message.Topic] = true
					return true
				})
			}
			if !maps.Equal(retained, o.retained) {
				t.Fatalf("retained: %v, want %v", retained, o.retained)
			}
		}
	})
}
