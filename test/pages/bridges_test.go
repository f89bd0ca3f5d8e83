package pages

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

func (b tour) bridges() {
	b.open("/bridges", "No bridges")
	hook := remotes.Webhook(b.t)
	hook.Stop()
	b.api("PUT", "/v1/bridges/config", admin.BridgeConfig{
		TOML: fmt.Sprintf(
			`bridge = [{ name = "archive", out = [{ filter = "plant/#" }], webhook.url = "http://%s" }]`,
			hook.Addr,
		),
	})
	b.open("/bridges", "archive", "Failing", "connection refused", "Changed by")
	b.inspect("bridges")
	b.open("/", "Needs attention", `Bridge "archive" fails:`, "connection refused")
	b.open("/bridges")
	b.click("Pause")
	b.sees("Paused archive.", "Paused or resumed by")
	b.click("Skip all")
	b.sees("Skipped the indexes", "(operator)")
	b.click("Resume")
	b.sees("Resumed archive.")
	b.api("PUT", "/v1/bridges/config", admin.BridgeConfig{Remove: true})
}

func TestRefusedMessages(t *testing.T) {
	b, hook := tour{newBrowser(t), cluster.Start(t, 1)}, remotes.Webhook(t)
	b.base = "http://" + b.c.Nodes[0].Admin
	b.step("refused", func() {
		hook.Answer(func(remotes.Got) int { return http.StatusUnprocessableEntity })
		b.logIn(b.c.Nodes[0].Token())
		b.api("PUT", "/v1/bridges/config", admin.BridgeConfig{
			TOML: fmt.Sprintf(
				`bridge = [{ name = "archive", out = [{ filter = "plant/#" }], webhook.url = "http://%s" }]`,
				hook.Addr,
			),
		})
		for _, name := range []string{"plant/graz/oven", "plant/lyon/press", "plant/turku/robot", "plant/" + markup} {
			b.api("POST", "/v1/publish", admin.Publish{Topic: name, Payload: "hot"})
		}
		b.open("/bridges", "Last set aside", "4 →")
		b.follow("4 →")
		b.sees("plant/lyon/press", "HTTP 422")
		b.inspect("refused")
		hook.Answer(func(remotes.Got) int { return http.StatusOK })
		b.follow("Send again")
		b.sees("Sent again: 1.")
		b.open("/refused", "archive")
		b.follow("Delete")
		b.sees("Deleted.")
		b.follow("Send all again")
		b.sees("Sent again: 2.", "Nothing is set aside")
		kit.Await(t, "three messages to arrive", func() bool { return len(hook.Read()) == 3 })
	})
}
