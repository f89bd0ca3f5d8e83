package web

import (
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
)

// FuzzForms checks that no field can steer a form to another route of the API, or put markup on the
// next page.
func FuzzForms(f *testing.F) {
	f.Add("name=../users/a&id=%2F&place=4.1%3Fa&kind=..&value=%23&seconds=60&qos=1&max_messages=7")
	f.Add("name=<fuzz>&value=<fuzz>&pool=sessions&quota=<fuzz>&seconds=1")
	f.Add("name=%zz")
	f.Add("user=../<fuzz>")
	routes := map[string]string{
		"/console/publish": "/v1/publish",
		"/traces/start":    "/v1/traces",
		"/history/erase":   "/v1/stream/*",
		"/bans/add":        "/v1/bans",
		"/bans/lift":       "/v1/bans/*/*",
		"/queues/set":      "/v1/queues/*",
		"/queues/purge":    "/v1/queues/*/purge",
		"/queues/resend":   "/v1/queues/*/resend",
		"/quotas/set":      "/v1/quotas",
		"/timers/cancel":   "/v1/timers/*",
		"/users/add":       "/v1/users",
		"/users/remove":    "/v1/users/*",
		"/users/cancel":    "/v1/timers/users/*",
	}
	api := &fakeAPI{}
	h := New(api, &Sessions{})
	f.Fuzz(func(t *testing.T, fields string) {
		cookie, _ := logIn(h, "secret", "")
		for form, route := range routes {
			api.serve = func(w http.ResponseWriter, r *http.Request) {
				target := r.URL.String()
				same, _ := path.Match(route, target)
				if r.Method != http.MethodGet && (!same || strings.ContainsAny(target, ".?#")) {
					t.Errorf("%s calls %s", form, target)
				}
				_, _ = w.Write([]byte("{}")) // a buffer takes all
			}
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, form, strings.NewReader(fields))
			r.URL.RawQuery = fields
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			r.AddCookie(cookie)
			h.ServeHTTP(w, r)
			next := send(h, cookie, http.MethodGet, "/console") // shows the confirmation
			if w.Code != http.StatusSeeOther && w.Code != http.StatusBadRequest || next.Code != http.StatusOK {
				t.Errorf("%s: status %d, then %d", form, w.Code, next.Code)
			}
			if strings.Contains(w.Body.String()+next.Body.String(), "<fuzz") {
				t.Errorf("%s shows a field as markup", form)
			}
		}
	})
}
