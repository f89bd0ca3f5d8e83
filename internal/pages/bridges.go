package pages

import (
	"fmt"
	"net/http"

	"github.com/foxmq/foxmq/internal/bridge"
)

func bridges(v *visit) (any, error) { return get[bridge.Overview](v, "/v1/bridges") }

func bridgePath(v *visit, last string) string {
	return "/v1/bridges/" + segment(v.Query.Get("name")) + "/" + last
}

// steerBridge returns an action that calls a route of a bridge.
func steerBridge(method, last, done string) action {
	return func(v *visit) (next, outcome string, err error) {
		return "/bridges", done + " " + short(v.Query.Get("name")) + ".", v.call(method, bridgePath(v, last), nil, nil)
	}
}

func skipBridge(v *visit) (next, outcome string, err error) {
	var loss bridge.Loss
	err = v.call(http.MethodPost, link(bridgePath(v, "skip"), "all", v.Query.Get("all")), nil, &loss)
	return "/bridges", fmt.Sprintf("Skipped the indexes %s to %s.", count(loss.First), count(loss.Last)), err
}
