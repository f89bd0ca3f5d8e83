package web

import (
	"net/http"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// list asks for a page of a list, with the filters that the query has.
func list[Row any](v *visit, path string, filters ...string) (any, error) {
	if v.pageNumber() > 1 {
		v.Every = byHand // later pages cost more
	}
	return get[inspect.List[Row]](v, path, append(v.parameters(filters...), "page", v.pageNumber(), "limit", pageRows)...)
}

// paginate cuts a page from a list that the API gives whole.
func paginate[Row any](v *visit, all []Row, rows int) inspect.List[Row] {
	n := v.pageNumber()
	return inspect.List[Row]{
		Data: all[min((n-1)*rows, len(all)):min(n*rows, len(all))],
		Meta: inspect.Meta{Page: n, Count: len(all), HasNext: n*rows < len(all)},
	}
}

func clients(v *visit) (any, error) {
	return list[inspect.Client](v, "/v1/clients", "like_clientid", "like_username", "ip_address", "node", "conn_state", "sort", "order")
}

func subscriptions(v *visit) (any, error) {
	return list[inspect.Subscription](v, "/v1/subscriptions", "match_topic", "topic", "clientid")
}

func client(v *visit) (any, error) {
	return get[inspect.ClientDetail](v, "/v1/clients/"+segment(v.Query.Get("id")), "payload_limit", shortText)
}

func disconnect(v *visit) (next, outcome string, err error) {
	id := v.Query.Get("id")
	outcome = "Disconnected " + short(id) + "."
	if v.Query.Has("session") {
		outcome = "Ended the session of " + short(id) + "."
	}
	return "/clients", outcome, v.call(http.MethodDelete, link("/v1/clients/"+segment(id), "session", v.Query.Has("session")), nil, nil)
}
