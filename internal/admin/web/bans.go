package web

import (
	"net/http"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
)

func bans(v *visit) (any, error) {
	all, err := get[admin.BanList](v, "/v1/bans")
	found := slices.DeleteFunc(all.Bans, func(b admin.Ban) bool { return !strings.Contains(b.Value, v.Query.Get("like")) })
	return paginate(v, found, pageRows), err
}

func addBan(v *visit) (next, outcome string, err error) {
	seconds, err := v.number("seconds", 32)
	if err != nil {
		return "", "", err
	}
	form := v.r.PostForm
	ban := admin.BanRequest{Kind: form.Get("kind"), Value: form.Get("value"), Seconds: uint32(seconds), Reason: form.Get("reason")}
	return "/bans", "Banned " + short(ban.Value) + ".", v.call(http.MethodPost, "/v1/bans", ban, nil)
}

func liftBan(v *visit) (next, outcome string, err error) {
	kind, value := v.Query.Get("kind"), v.Query.Get("value")
	return "/bans", "Lifted the ban of " + short(value) + ".", v.call(http.MethodDelete, "/v1/bans/"+segment(kind)+"/"+segment(value), nil, nil)
}
