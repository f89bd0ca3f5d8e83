package abuse

import (
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

// TestALoginAmongWrongPasswords lets somebody log in, whose password has to be checked, while
// another address tries wrong ones as fast as they are refused: the good login's turn comes before
// those of nearly all who guess.
func TestALoginAmongWrongPasswords(t *testing.T) {
	c := serve(t)
	start := c.Metrics(0)
	stop := launch(t, c, "wrong passwords", false)
	awaitSeen(t, c, find("wrong passwords"), start)

	before := c.Metrics(0)
	kit.Dial(t, c.Nodes[0].MQTT, client.Options{Username: "bob", Password: "bob"}).Close()
	after := c.Metrics(0)
	stop()
	if checked := after["logins_failed_total"] - before["logins_failed_total"]; checked > 32 {
		t.Errorf("%.0f guesses came before a good login", checked)
	}
	t.Logf("of the guesses %.0f were answered, %.0f of these late, and %.0f refused unseen",
		after["logins_failed_total"], after["logins_slowed_total"], after["logins_refused_total"])
}
