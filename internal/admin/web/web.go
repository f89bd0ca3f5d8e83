// Package web serves the web pages of the admin listener (docs/monitoring.md, "Web dashboard").
//
// The pages have no data of their own. They call the API within the process, with the rights of the
// logged-in token (api.go), so that only the API checks roles and logs changes. A page consists of
// a view function, which gathers data, and a template. A form is handled by an action.
//
// # Concurrency
//
// The handler and Sessions may be used from any goroutine.
package web

import (
	"bytes"
	"embed"
	"html/template"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
)

//go:embed static templates
var files embed.FS

// policy is the Content-Security-Policy. It allows nothing inline and nothing from another host.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// API is the part of an [admin.Server] that the pages use.
type API interface {
	Identify(token string) (admin.Caller, bool)
	As(admin.Caller) http.Handler
	OnFollower() bool
	OnAdministrator() bool
}

type site struct {
	api      API
	sessions *Sessions
}

// New returns the pages. The admin listener refuses other websites' requests before they come here.
func New(api API, sessions *Sessions) http.Handler {
	s := &site{api, sessions}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /static/{file}", serveStatic)
	mux.HandleFunc("GET /login", func(w http.ResponseWriter, r *http.Request) { showLogin(w, r, http.StatusOK) })
	mux.HandleFunc("POST /login", s.logIn)
	for pattern, serve := range map[string]func(*visit){
		"GET /{$}":           page{"overview", "Overview", often, overview}.serve,
		"GET /graph":         page{"graph", "Graph", noRefresh, members}.serve,
		"GET /nodes":         page{"nodes", "Nodes", often, nodes}.serve,
		"GET /members":       page{"members", "Members", often, membersPage}.serve,
		"GET /followers":     page{"followers", "Followers", often, followers}.serve,
		"GET /follower":      page{"follower", "Followers", often, oneFollower}.serve,
		"GET /clients":       page{"clients", "Clients", rarely, clients}.serve,
		"GET /client":        page{"client", "Clients", often, client}.serve,
		"GET /sessions":      page{"sessions", "Sessions", rarely, persistentSessions}.serve,
		"GET /subscriptions": page{"subscriptions", "Subscriptions", rarely, subscriptions}.serve,
		"GET /retained":      page{"retained", "Retained", rarely, retained}.serve,
		"GET /console":       page{"console", "Console", noRefresh, nothing}.serve,
		"GET /traces":        page{"traces", "Traces", often, traces}.serve,
		"GET /trace":         page{"trace", "Traces", often, oneTrace}.serve,
		"GET /bans":          page{"bans", "Bans", often, bans}.serve,
		"GET /queues":        page{"queues", "Queues", often, queues}.serve,
		"GET /agreement":     page{"agreement", "Claims and timers", often, agreement}.serve,
		"GET /quotas":        page{"quotas", "Quotas", rarely, quotas}.serve,
		"GET /limits":        page{"limits", "Limits", rarely, limits}.serve,
		"GET /users":         page{"users", "Users", rarely, users}.serve,
		"GET /user":          page{"user", "Users", noRefresh, oneUser}.serve,
		"GET /history":       page{"history", "History", often, history}.serve,
		"GET /bridges":       page{"bridges", "Bridges", often, bridges}.serve,
		"GET /refused":       page{"refused", "Bridges", rarely, refused}.serve,

		// No content: refreshes the "not ready" notice.
		"GET /pulse":            func(v *visit) { v.show(http.StatusOK, "failure") },
		"GET /graph/events":     graphEvents,
		"GET /console/messages": s.watch,
		"GET /console/topics":   s.watchTopics,
		"GET /console/retained": retainedValues,

		"POST /nodes/drain":          action(startDrain).serve,
		"POST /nodes/drain/undo":     button(http.MethodDelete, "/v1/drain", "/nodes", "Ended the drain.").serve,
		"POST /nodes/rebalance":      action(startRebalance).serve,
		"POST /nodes/rebalance/stop": button(http.MethodDelete, "/v1/rebalance", "/nodes", "Stopped.").serve,

		"POST /followers/remove": action(removeFollower).serve,
		"POST /followers/revoke": action(revokeInvitation).serve,

		"POST /client/disconnect": action(disconnect).serve,
		"POST /sessions/remove":   action(removeSessions).serve,
		"POST /retained/delete":   action(deleteRetained).serve,
		"POST /console/publish":   action(publish).serve,
		"POST /traces/start":      action(startTrace).serve,
		"POST /traces/stop":       action(stopTrace).serve,
		"POST /traces/delete":     button(http.MethodDelete, "/v1/traces/$name", "/traces", "Deleted the trace.").serve,
		"POST /bans/add":          action(addBan).serve,
		"POST /bans/lift": button(http.MethodDelete, "/v1/bans/$kind/$value",
			"/bans", "Lifted the ban of $value.").serve,
		"POST /bridges/pause": button(http.MethodPut, "/v1/bridges/$name/pause", "/bridges", "Paused $name.").serve,
		"POST /bridges/resume": button(http.MethodPut, "/v1/bridges/$name/resume",
			"/bridges", "Resumed $name.").serve,
		"POST /bridges/discard": action(discardRefused).serve,
		"POST /bridges/resend":  action(resendRefused).serve,
		"POST /bridges/skip":    action(skipBridge).serve,
		"POST /queues/set":      action(setQueue).serve,
		"POST /queues/purge":    repairQueue("/v1/queues/$name/purge", "Discarded").serve,
		"POST /queues/resend":   repairQueue("/v1/queues/$name/resend", "Sent again").serve,
		"POST /queues/remove":   button(http.MethodDelete, "/v1/queues/$name", "/queues", "Removed $name.").serve,
		"POST /timers/cancel": button(http.MethodDelete, "/v1/timers/$id",
			"/agreement", "Cancelled the timer.").serve,
		"POST /quotas/set":    action(setQuota).serve,
		"POST /user":          editPermissions,
		"POST /users/add":     action(addUser).serve,
		"POST /users/remove":  action(removeUser).serve,
		"POST /users/forget":  button(http.MethodDelete, "/v1/removed-users/$name", "/users", "Forgot $name.").serve,
		"POST /users/cancel":  action(cancelUserTimers).serve,
		"POST /history/erase": action(erasePayload).serve,
		"POST /logout":        s.logOut,
	} {
		mux.Handle(pattern, s.loggedIn(serve))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		mux.ServeHTTP(w, r)
	})
}

// templates returns each page's template by name, combined with the shared ones. They are parsed on
// first use.
var templates = sync.OnceValue(func() map[string]*template.Template {
	shared := template.Must(template.New("").Funcs(formats).ParseFS(files, "templates/shared/*"))
	entries, _ := files.ReadDir("templates") // embedded files can always be read
	all := map[string]*template.Template{}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".html"); ok {
			all[name] = template.Must(template.Must(shared.Clone()).ParseFS(files, "templates/"+e.Name()))
		}
	}
	return all
})

func render(w http.ResponseWriter, status int, name string, data any) {
	var b bytes.Buffer
	if err := templates()[name].ExecuteTemplate(&b, "page", data); err != nil {
		http.Error(w, "cannot render the page: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = b.WriteTo(w) // fails only if the browser is gone
}

// mediaTypes is used instead of the system's table of media types, which may be wrong.
var mediaTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript", ".svg": "image/svg+xml"}

func serveStatic(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	content, err := files.ReadFile("static/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	if name == "pages.css" {
		content = append(content, extraColours()...)
	}
	w.Header().Set("Content-Type", mediaTypes[path.Ext(name)])
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("ETag", `"`+digest(string(content))+`"`)
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
}
