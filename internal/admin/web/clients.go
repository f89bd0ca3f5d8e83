package web

import (
	"net/http"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// list fetches a page of a list from the API, and passes on the named filters from the
// browser's query.
func (v *visit) list[Row any](path string, filters ...string) (any, error) {
	if v.pageNumber() > 1 {
		v.Every = noRefresh // later pages cost more
	}
	return v.get[inspect.List[Row]](path,
		append(v.parameters(filters...), "page", v.pageNumber(), "limit", pageRows)...)
}

// paginate returns the current page of a list that the API returns whole.
func (v *visit) paginate[Row any](all []Row, rows int) inspect.List[Row] {
	n := v.pageNumber()
	return inspect.List[Row]{
		Data: all[min((n-1)*rows, len(all)):min(n*rows, len(all))],
		Meta: inspect.Meta{Page: n, Count: len(all), HasNext: n*rows < len(all)},
	}
}

func clients(v *visit) (any, error) {
	return v.list[inspect.Client]("/v1/clients", "like_clientid", "like_username",
		"ip_address", "node", "conn_state", "sort", "order")
}

func subscriptions(v *visit) (any, error) {
	return v.list[inspect.Subscription]("/v1/subscriptions", "match_topic", "topic", "clientid", "node")
}

func client(v *visit) (any, error) {
	return v.get[inspect.ClientDetail](v.path("/v1/clients/$id"), "payload_limit", shortText)
}

func disconnect(v *visit) (next, outcome string, err error) {
	id := v.Query.Get("id")
	outcome = "Disconnected " + short(id) + "."
	if v.Query.Has("session") {
		outcome = "Ended the session of " + short(id) + "."
	}
	return "/clients", outcome, v.call(http.MethodDelete,
		link("/v1/clients/"+segment(id), "session", v.Query.Has("session")), nil, nil)
}

func bans(v *visit) (any, error) {
	all, err := v.get[admin.BanList]("/v1/bans")
	found := slices.DeleteFunc(all.Bans, func(b admin.Ban) bool {
		return !strings.Contains(b.Value, v.Query.Get("like"))
	})
	return v.paginate(found, pageRows), err
}

func addBan(v *visit) (next, outcome string, err error) {
	seconds, err := v.number("seconds", 32)
	if err != nil {
		return "", "", err
	}
	form := v.r.PostForm
	ban := admin.BanRequest{
		Kind:    form.Get("kind"),
		Value:   form.Get("value"),
		Seconds: uint32(seconds),
		Reason:  form.Get("reason"),
	}

	var made admin.Ban
	err = v.call(http.MethodPost, "/v1/bans", ban, &made)
	outcome = "Banned " + short(ban.Value) + "."
	if made.Warning != "" {
		outcome += " " + sentence("warning: "+made.Warning)
	}
	return "/bans", outcome, err
}
