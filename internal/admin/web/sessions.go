package web

import (
	"net/http"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
)

var sessionFilters = []string{
	"username", "anonymous", "prefix", "offline_for", "last_seen_unknown", "min_messages", "min_bytes",
}

// sessionsPage is the list of sessions. A removal is offered only with the result of its dry run.
type sessionsPage struct {
	List   any
	DryRun *admin.RemovedSessions
	Remove string // the action that removes what the dry run has counted
}

func persistentSessions(v *visit) (_ any, err error) {
	var p sessionsPage
	p.List, err = v.list[inspect.Session]("/v1/sessions", slices.Concat(sessionFilters, []string{"sort", "order"})...)
	if err != nil || !v.Query.Has("dry_run") || !v.MayChange() {
		return p, err
	}

	v.Every = noRefresh // what the operator confirms must not change meanwhile
	dryRun := v.selection("/v1/sessions/remove", "all", true, "dry_run", true)
	if err := v.call(http.MethodPost, dryRun, nil, &p.DryRun); err != nil {
		return p, err
	}

	p.Remove = v.selection("/sessions/remove", "all", true, "cutoff", p.DryRun.Cutoff.Format(time.RFC3339Nano))
	return p, nil
}

func removeSessions(v *visit) (next, outcome string, err error) {
	var done admin.RemovedSessions
	err = v.call(http.MethodPost, v.selection("/v1/sessions/remove", "all", v.Query.Get("all")), nil, &done)

	outcome = "Removed " + plural(done.Sessions, "session") + " with " + plural(done.Messages, "message") + "."
	if done.More {
		return v.selection("/sessions", "dry_run", true), outcome + " There are more; do it again.", err
	}
	return v.selection("/sessions", "cutoff", ""), outcome, err
}

// selection returns a link with the request's filters and cutoff, and with further parameters.
func (v *visit) selection(path string, pairs ...any) string {
	return link(path, slices.Concat(v.parameters(sessionFilters...), v.parameters("cutoff"), pairs)...)
}
