package web

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/foxmq/foxmq/internal/trace"
)

func traces(v *visit) (any, error) { return get[trace.List](v, "/v1/traces") }

// tracePath is the API's path of the trace that the query names.
func tracePath(v *visit) string { return "/v1/traces/" + segment(v.Query.Get("name")) }

func oneTrace(v *visit) (any, error) {
	const rows = 10
	log, err := get[trace.Log](v, tracePath(v))
	if err != nil {
		return nil, err
	}
	if v.Query.Has("slowest") {
		slices.SortStableFunc(log.Messages, func(a, b trace.Message) int { return cmp.Compare(lasted(b), lasted(a)) })
	}
	list := paginate(v, log.Messages, rows)
	var chosen *waterfall
	if i := slices.IndexFunc(log.Messages, func(m trace.Message) bool { return m.ID == v.Query.Get("message") }); i >= 0 {
		chosen = newWaterfall(log.Messages[i])
	} else if len(list.Data) > 0 {
		chosen = newWaterfall(list.Data[0])
	}
	return map[string]any{"Log": log, "List": list, "Chosen": chosen}, nil
}

func startTrace(v *visit) (next, outcome string, err error) {
	seconds, err := v.number("seconds", 16)
	if err != nil {
		return "", "", err
	}
	form := v.r.PostForm
	spec := trace.Spec{Name: form.Get("name"), Type: form.Get("type"), Seconds: int(seconds), PayloadEncode: form.Get("payloads")}
	switch value := form.Get("value"); spec.Type {
	case "clientid":
		spec.ClientID = value
	case "ip_address":
		spec.IPAddress = value
	default:
		spec.Topic = value
	}
	var started trace.Trace
	err = v.call(http.MethodPost, "/v1/traces", spec, &started)
	return "/traces", "Started the trace " + started.Name + ".", err
}

func stopTrace(v *visit) (next, outcome string, err error) {
	return link("/trace", v.parameters("name")...), "Stopped the trace.", v.call(http.MethodPut, tracePath(v)+"/stop", nil, nil)
}

func deleteTrace(v *visit) (next, outcome string, err error) {
	return "/traces", "Deleted the trace.", v.call(http.MethodDelete, tracePath(v), nil, nil)
}
