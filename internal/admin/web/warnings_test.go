package web

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/bridge"
)

func TestWarningsAboutRulesAreShownAsText(t *testing.T) {
	warnings := []string{"<i> has no effect"}
	for page, data := range map[string]any{
		"users":   map[string]any{"Users": []user{{User: admin.User{Name: "u", Warnings: warnings}}}},
		"bridges": bridge.Overview{Bridges: []bridge.Bridge{{Name: "b", Warnings: warnings}}},
	} {
		var shown strings.Builder
		err := templates()[page].ExecuteTemplate(&shown, "content", map[string]any{"Data": data})
		if err != nil || !strings.Contains(shown.String(), "&lt;i&gt; has no effect") {
			t.Errorf("%s: %v in\n%s", page, err, &shown)
		}
	}
}
