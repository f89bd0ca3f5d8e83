package broker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
)

func (k *kit) newPass(all bool) *broker.Pass {
	k.t.Helper()
	time.Sleep(time.Millisecond)
	pass, err := k.broker.NewPass(all)
	if err != nil {
		k.t.Fatal(err)
	}
	return pass
}

func noReference(broker.Candidate) (string, bool) { return "", true }

func TestAPassSparesClientsThatWouldLoseSomething(t *testing.T) {
	for _, test := range []struct {
		all  bool
		most int
		want string
	}{
		{false, 100, "publisher persistent"},
		{true, 2, "publisher persistent"},
		{true, 100, "publisher persistent clean will idle"},
	} {
		playAgreement(t, broker.Config{}, func(k *kit) {
			publisher := k.join("publisher", mqtt.V311)
			k.join("persistent", mqtt.V5, resuming).subscribe("news")
			k.join("clean", mqtt.V5).subscribe("news")
			k.join("will", mqtt.V5, func(c *mqtt.Connect) { c.Will = &mqtt.Will{Topic: "gone"} })
			k.join("idle", mqtt.V5).ask(1, mqtt.Subscription{Filter: "$queue/a/none", QoS: 1})
			k.join("busy", mqtt.V5).ask(1, mqtt.Subscription{Filter: "$queue/b/jobs", QoS: 1})
			k.inLine(mqtt.V5)
			publisher.publish("jobs", "x", 1, 1)
			late := k.join("late claimant", mqtt.V5)

			pass := k.newPass(test.all)
			late.claim("y")
			k.settle()
			sent, err := pass.Shed(test.most, noReference)

			var gone []string
			for _, p := range k.peers {
				if strings.HasSuffix(strings.Join(p.take(), " "), "closed") {
					gone = append(gone, p.name)
				}
			}
			if strings.Join(gone, " ") != test.want || sent != len(gone) || err != nil {
				t.Errorf("%+v: %d were sent away (%v): %q", test, sent, err, gone)
			}
		})
	}
}

func TestAPassCountsAndKeepsClientsThatComeBack(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		connect := func(ids ...string) {
			for _, id := range ids {
				k.dial(id, mqtt.V5).connect()
			}
			k.settle()
		}
		connect("goes", "returns", "")
		pass := k.newPass(true)
		pass.Shed(100, noReference)
		connect("returns", "", "", "newcomer")

		again, _ := pass.Shed(100, noReference)
		if returned := pass.Returned(); returned != 2 || again != 0 {
			t.Errorf("%d came back, want 2; %d were sent away again", returned, again)
		}
	})
}
