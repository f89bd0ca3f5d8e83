package web

import (
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/tokens"
)

// Seconds between the refreshes of a page.
const (
	byHand = 0
	often  = 3
	rarely = 30 // the API goes through all clients or topics
)

const (
	readRate = 50 << 10 // bytes a second that an open page reads from the API; a large page is refreshed less often
	maxForm  = 4 << 20  // bytes
	pageRows = 25
)

// visit is a request of somebody who is logged in. Templates see its exported parts.
type visit struct {
	w       http.ResponseWriter
	r       *http.Request
	api     http.Handler
	session *session
	read    atomic.Int64 // bytes from the API

	Caller  admin.Caller
	Query   url.Values
	Section string // of the navigation
	Every   int64  // seconds until the next refresh
	Data    any    // of the view
	Problem string
}

// Changes reports whether to show the controls that change something. The API decides whether they do.
func (v *visit) Changes() bool { return v.Caller.Role == tokens.Administrator }

// Looks reports whether the caller may see the cluster.
func (v *visit) Looks() bool { return v.Caller.Role != tokens.Publisher }

// Publishes reports whether the caller may publish.
func (v *visit) Publishes() bool { return v.Caller.Role != tokens.Viewer }

// With returns a link to this page with some parameters changed.
func (v *visit) With(pairs ...any) string {
	return link(v.r.URL.Path, append(v.parameters(slices.Collect(maps.Keys(v.Query))...), pairs...)...)
}

// Turn returns a link that goes so many pages further in a list.
func (v *visit) Turn(by int) string { return v.With("page", v.pageNumber()+by) }

// Unready returns why this node is not ready, or "".
func (v *visit) Unready() string {
	a := v.ask(http.MethodGet, "/readyz", nil)
	if a.status == http.StatusOK {
		return ""
	}
	reason, _, _ := strings.Cut(a.body.String(), "\n")
	return reason
}

// Outcome returns once what the last form did, or nil. A refresh, maybe of another tab, does not get it.
func (v *visit) Outcome() *string {
	if v.r.Header.Get("Foxmq-Refresh") != "" {
		return nil
	}
	return v.session.outcome.Swap(nil)
}

// parameters returns names with their values in the query.
func (v *visit) parameters(names ...string) (pairs []any) {
	for _, name := range names {
		pairs = append(pairs, name, v.Query.Get(name))
	}
	return pairs
}

func (v *visit) pageNumber() int {
	n, _ := strconv.ParseUint(v.Query.Get("page"), 10, 20) // the nearest valid one
	return max(int(n), 1)
}

// number reads a field of a form.
func (v *visit) number(name string, bits int) (uint64, error) {
	n, err := strconv.ParseUint(v.r.PostFormValue(name), 10, bits)
	if err != nil {
		return 0, badForm(name + ": want one of the numbers that the form offers")
	}
	return n, nil
}

func badForm(why string) error { return &admin.Error{Status: http.StatusBadRequest, Message: why} }

func (v *visit) show(status int, template string) { render(v.w, status, template, v) }

func (v *visit) redirect(to string) { http.Redirect(v.w, v.r, to, http.StatusSeeOther) }

// explain has the page say an error, if there is one, and returns the status to answer with.
func (v *visit) explain(err error) int {
	if err == nil {
		return http.StatusOK
	}
	v.Problem = sentence(err.Error())
	if refusal, ok := errors.AsType[*admin.Error](err); ok {
		return refusal.Status
	}
	return http.StatusInternalServerError
}

type page struct {
	template, section string
	every             int64
	view              func(*visit) (any, error)
}

func (p page) serve(v *visit) {
	if !v.Looks() && p.template != "console" {
		v.redirect("/console")
		return
	}
	v.Section, v.Every = p.section, p.every
	data, err := p.view(v)
	if v.Data = data; v.Every != byHand {
		v.Every = max(v.Every, v.read.Load()/readRate)
	}
	status := v.explain(err)
	if status > http.StatusBadRequest || err != nil && data == nil { // a mistyped filter keeps its form
		p.template = "failure"
	}
	v.show(status, p.template)
}

func nothing(*visit) (any, error) { return nil, nil }

// action does what a form asks for. It returns the page to go to, and what to say there unless it has failed.
type action func(*visit) (next, outcome string, err error)

func (act action) serve(v *visit) {
	v.r.Body = http.MaxBytesReader(v.w, v.r.Body, maxForm)
	if v.r.ParseForm() != nil {
		v.show(v.explain(badForm("the form is malformed or larger than "+size(maxForm))), "failure")
		return
	}
	next, outcome, err := act(v)
	if err != nil {
		v.show(v.explain(err), "failure")
		return
	}
	v.session.outcome.Store(&outcome)
	v.redirect(next)
}
