package web

import (
	"net"
	"net/http"
	"regexp"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
)

const maxLogin = 8 << 10 // bytes of the form

// ownPage matches where a login may lead. It must not be another site.
var ownPage = regexp.MustCompile(`^/[a-z]+(\?[\w%&=+.~/-]{0,1000})?$`)

// cookieName has the port, since browsers send a cookie to all ports of a host.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "foxmq-session" + port
}

func setCookie(w http.ResponseWriter, r *http.Request, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName(r), Value: value, Path: "/", MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https:"), // the latter behind a proxy
	})
}

// identify returns the session of a request and who holds it, or nil.
func (s *site) identify(r *http.Request) (*session, admin.Caller) {
	if cookie, err := r.Cookie(cookieName(r)); err == nil {
		if found := s.sessions.find(cookie.Value); found != nil {
			if caller, valid := s.api.Identify(found.token); valid {
				return found, caller
			}
			s.sessions.end(found)
		}
	}
	return nil, admin.Caller{}
}

// loggedIn serves requests that have a session, and sends the others to the form.
func (s *site) loggedIn(serve func(*visit)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch session, caller := s.identify(r); {
		case session != nil:
			serve(&visit{w: w, r: r, api: s.api.As(caller), session: session, Caller: caller, Query: r.URL.Query()})
		case r.Method == http.MethodGet && ownPage.MatchString(r.URL.RequestURI()):
			http.Redirect(w, r, link("/login", "next", r.URL.RequestURI()), http.StatusSeeOther)
		default:
			http.Redirect(w, r, "/login", http.StatusSeeOther)
		}
	}
}

// nextPage returns the page that was asked for before the login.
func nextPage(r *http.Request) string {
	if next := r.URL.Query().Get("next"); ownPage.MatchString(next) {
		return next
	}
	return "/"
}

func showLogin(w http.ResponseWriter, r *http.Request, status int) {
	render(w, status, "login", map[string]any{"Section": "Log in", "Next": nextPage(r), "Refused": status != http.StatusOK})
}

func (s *site) logIn(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxLogin)
	token := strings.TrimSpace(r.PostFormValue("token"))
	if _, known := s.api.Identify(token); !known {
		s.reportRefusal(r)
		w.Header().Set("Connection", "close")
		showLogin(w, r, http.StatusForbidden)
		return
	}
	if old, _ := s.identify(r); old != nil {
		s.sessions.end(old)
	}
	setCookie(w, r, s.sessions.open(token), int(sessionLife.Seconds()))
	http.Redirect(w, r, nextPage(r), http.StatusSeeOther)
}

// reportRefusal has the API count and log a wrong token as it does its own.
func (s *site) reportRefusal(r *http.Request) {
	asked := request(r, http.MethodGet, "/v1/whoami", nil)
	asked.Header.Set("Authorization", "Bearer")
	s.api.As(admin.Caller{}).ServeHTTP(&answer{}, asked)
}

func (s *site) logOut(v *visit) {
	s.sessions.end(v.session)
	setCookie(v.w, v.r, "", -1)
	v.redirect("/login")
}
