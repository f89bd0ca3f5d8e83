package web

import (
	"encoding/json"
	"net/http"
)

// graphWindow is how many events the script gets at a time.
const graphWindow = 240

// graphEvents passes the API's graph on to the script, which draws it.
func graphEvents(v *visit) {
	v.w.Header().Set("Content-Type", "application/json")
	a := v.ask(http.MethodGet, link("/v1/graph", "index", v.Query.Get("index"), "limit", graphWindow), nil)
	if err := a.refusal(); err != nil {
		_ = json.NewEncoder(v.w).Encode(map[string]string{"problem": sentence(err.Error())}) // the browser is gone
		return
	}
	_, _ = a.body.WriteTo(v.w) // likewise
}
