package bridge

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
)

func TestSlowSecretsDoNotUseUpTheDeadlineOfApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := newLoneBridges(t, zap.NewNop(), func(connector.Settings, connector.Bridge) (connector.Dial, error) {
			time.Sleep(time.Minute)
			return nil, errors.New("ca: missing")
		})
		config := `bridge = [{ name = "hook", out = [{ filter = "a" }], webhook.url = "http://localhost" }]`
		plans, err := spec.Parse(spec.File, []byte(config))
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		applied, err := b.Apply(ctx, plans, false)

		want := []string{"bridge hook: this node cannot run it: webhook.ca: missing"}
		if err != nil || !slices.Equal(applied.Warnings, want) {
			t.Errorf("got %+v, %v; want the warnings %q", applied, err, want)
		}
	})
}
