package web

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/trace"
)

func traces(v *visit) (any, error) { return v.get[trace.List]("/v1/traces") }

func oneTrace(v *visit) (any, error) {
	const rows = 10
	log, err := v.get[trace.Log](v.path("/v1/traces/$name"))
	if err != nil {
		return nil, err
	}
	if v.Query.Has("slowest") {
		slices.SortStableFunc(log.Messages, func(a, b trace.Message) int { return cmp.Compare(lasted(b), lasted(a)) })
	}
	list := v.paginate(log.Messages, rows)
	var chosen *waterfall
	i := slices.IndexFunc(log.Messages, func(m trace.Message) bool { return m.ID == v.Query.Get("message") })
	if i >= 0 {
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
	spec := trace.Spec{
		Name:          form.Get("name"),
		Type:          form.Get("type"),
		Seconds:       int(seconds),
		PayloadEncode: form.Get("payloads"),
	}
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
	return link("/trace", v.parameters("name")...), "Stopped the trace.", v.call(http.MethodPut,
		v.path("/v1/traces/$name/stop"), nil, nil)
}

// waterfall shows the steps of a message on one time axis, grouped by node.
type waterfall struct {
	trace.Message
	Axis    []time.Duration
	Nodes   []nodeSteps
	Longest trace.Step
}

type nodeSteps struct {
	trace.Clock
	Bars []bar
}

// bar shows how long a step took. From and Width are in per cent of the axis.
type bar struct {
	trace.Step
	From, Width float64
}

// lasted returns the time from a message's first step to its last.
func lasted(m trace.Message) (d time.Duration) {
	for _, s := range m.Steps {
		d = max(d, s.At)
	}
	return d
}

func newWaterfall(m trace.Message) *waterfall {
	const columns, thinnest = 4, 0.5
	w := &waterfall{Message: m}
	step := roundUp(float64(lasted(m)) / columns)
	for i := range columns + 1 {
		w.Axis = append(w.Axis, time.Duration(float64(i)*step))
	}
	percent := func(d time.Duration) float64 { return min(max(100*float64(d)/(columns*step), 0), 100-thinnest) }
	for _, c := range m.Clocks {
		n := nodeSteps{Clock: c}
		for _, s := range m.Steps {
			if s.Node == c.Node {
				from := percent(s.At - s.Took)
				n.Bars = append(n.Bars, bar{s, from, max(percent(s.At)-from, thinnest)})
			}
			if s.Took > w.Longest.Took {
				w.Longest = s
			}
		}
		w.Nodes = append(w.Nodes, n)
	}
	return w
}

// graphWindow is how many hashgraph events the browser's script, static/graph.js, gets at a time.
const graphWindow = 240

// graphEvents forwards the hashgraph from the API to static/graph.js, which draws it.
func graphEvents(v *visit) {
	v.w.Header().Set("Content-Type", "application/json")
	a := v.ask(http.MethodGet, link("/v1/graph", "index", v.Query.Get("index"), "limit", graphWindow), nil)
	if err := a.apiError(); err != nil {
		// Fails only if the browser is gone.
		_ = json.NewEncoder(v.w).Encode(map[string]string{"problem": sentence(err.Error())})
		return
	}
	_, _ = a.body.WriteTo(v.w) // fails only if the browser is gone
}
