package web

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

func agreement(v *visit) (any, error) {
	claims, claimsErr := v.get[inspect.ClaimList](
		"/v1/claims", append(v.parameters("prefix", "cursor"), "limit", pageRows)...)
	timers, timersErr := v.get[inspect.TimerList]("/v1/timers", "cursor", v.Query.Get("timers"), "limit", pageRows)
	return map[string]any{"Claims": claims, "Timers": timers}, cmp.Or(claimsErr, timersErr)
}
