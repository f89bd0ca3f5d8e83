package web

import (
	"fmt"
	"net/http"

	"github.com/foxmq/foxmq/internal/bridge"
)

func bridges(v *visit) (any, error) { return v.get[bridge.Overview]("/v1/bridges") }

func refused(v *visit) (any, error) {
	return v.get[bridge.Refusals]("/v1/bridges/refused", append(v.parameters("name", "cursor"), "limit", pageRows)...)
}

// changeRefused calls an API route for messages that a bridge's remote system has refused: for the
// message that the form names, or else for all such messages of the bridge. The argument last is
// the end of the route's path.
func changeRefused(v *visit, method, last string, into any) (next string, err error) {
	if id := v.Query.Get("id"); id != "" {
		last += "/" + segment(id)
	}
	return link("/refused", v.parameters("name")...), v.call(method, v.path("/v1/bridges/$name/")+last, nil, into)
}

func discardRefused(v *visit) (next, outcome string, err error) {
	next, err = changeRefused(v, http.MethodDelete, "refused", nil)
	return next, "Deleted.", err
}

func resendRefused(v *visit) (next, outcome string, err error) {
	var done bridge.Resent
	next, err = changeRefused(v, http.MethodPost, "resend", &done)
	outcome = fmt.Sprintf("Sent again: %s.", count(done.Sent))
	if done.Kept > 0 {
		outcome += fmt.Sprintf(" Still set aside: %s, such as %s.", count(done.Kept), done.Reason)
	}
	return next, outcome, err
}

func skipBridge(v *visit) (next, outcome string, err error) {
	var loss bridge.Loss
	err = v.call(http.MethodPost, link(v.path("/v1/bridges/$name/skip"), "all", v.Query.Get("all")), nil, &loss)
	return "/bridges", fmt.Sprintf("Skipped the indexes %s to %s.", count(loss.First), count(loss.Last)), err
}
