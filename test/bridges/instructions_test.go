package bridges_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/test/kit"
)

// The remote cluster answers 0x83 to a failed condition, to a malformed instruction, and when its
// hook fails. Only the last may pass later.
func TestARefusedInstructionIsSetAside(t *testing.T) {
	t.Parallel()
	var tries atomic.Int32
	here, there := embed(t), foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		o.Hooks = []foxmq.Hooks{{Publish: func(context.Context, *foxmq.ClientInfo, *foxmq.Message) error {
			if tries.Add(1) <= 2 {
				return errors.New("the database is down")
			}
			return nil
		}}}
	})
	here.apply(
		`bridge = [{ name = "b", key = "client", out = [{ filter = "#", to = "$foxmq/{topic}" }], mqtt.url = "mqtt://%s" }]`,
		there.Addr(0),
	)
	w := watch(t, there.Addr(0), "#")
	retain(t, watch(t, here.Addr(0), "none").Client, "first/a=winner",
		"first/a=loser", "delay/soon/a=malformed", "first/b=last")
	w.once("a=winner", "b=last")
	kit.Await(t, "two dead letters with their reasons", func() bool {
		list := string(here.call(http.MethodGet, "/v1/bridges/refused", nil))
		return strings.Contains(list, "does not hold") && strings.Contains(list, "whole number")
	})
}
