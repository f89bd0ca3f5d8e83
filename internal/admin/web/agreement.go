package web

import (
	"cmp"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// agreementLists has the data of the page of claims and timers.
type agreementLists struct {
	Claims inspect.ClaimList
	Timers inspect.TimerList
}

func agreement(v *visit) (any, error) {
	claims, claimsErr := get[inspect.ClaimList](v, "/v1/claims", append(v.parameters("prefix", "cursor"), "limit", pageRows)...)
	timers, timersErr := get[inspect.TimerList](v, "/v1/timers", "limit", pageRows)
	return agreementLists{claims, timers}, cmp.Or(claimsErr, timersErr)
}

func cancelTimer(v *visit) (next, outcome string, err error) {
	return "/agreement", "Cancelled the timer.", v.call(http.MethodDelete, "/v1/timers/"+segment(v.Query.Get("id")), nil, nil)
}
