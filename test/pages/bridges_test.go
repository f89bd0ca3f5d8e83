package pages

import (
	"fmt"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/test/sides"
)

func (b tour) bridges() {
	b.open("/bridges", "No bridges")
	hook := sides.Webhook(b.t)
	hook.Stop()
	b.api("PUT", "/v1/bridges/config", admin.BridgeConfig{
		TOML: fmt.Sprintf(`bridge = [{ name = "archive", out = [{ filter = "plant/#" }], webhook.url = "http://%s" }]`, hook.Addr),
	})
	b.open("/bridges", "archive", "Failing", "connection refused")
	b.inspect("bridges")
	b.open("/", "Needs attention", `Bridge "archive" fails:`, "connection refused")
	b.open("/bridges")
	b.click("Pause")
	b.sees("Paused archive.")
	b.click("Skip all")
	b.sees("Skipped the indexes", "(operator)")
	b.click("Resume")
	b.sees("Resumed archive.")
	b.api("PUT", "/v1/bridges/config", admin.BridgeConfig{Remove: true})
}
