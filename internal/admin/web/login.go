package web

import (
	"crypto/rand"
	"crypto/sha256"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/util/container"
)

const maxLogin = 8 << 10 // bytes of the form

// ownPage matches the URLs of this node's pages. It must never match another website.
var ownPage = regexp.MustCompile(`^/[a-z]+(\?[\w%&=+.~/-]*)?$`)

const maxQuery = 1000 // bytes

// mayFollowLogin reports whether a login may redirect to a URL.
func mayFollowLogin(url string) bool {
	_, query, _ := strings.Cut(url, "?")
	return len(query) <= maxQuery && ownPage.MatchString(url)
}

// cookieName returns a name that includes the port, since browsers send a cookie to all ports of
// a host.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "foxmq-session" + port
}

func setCookie(w http.ResponseWriter, r *http.Request, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{
		Name:     cookieName(r),
		Value:    value,
		Path:     "/",
		MaxAge:   seconds,
		HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
		// A proxy in front of the node may terminate TLS.
		Secure: r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https:"),
	})
}

// identify returns the login session of a request and its caller. The session is nil if there is no
// valid one.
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

// loggedIn serves requests that have a session, and redirects the others to the login form.
func (s *site) loggedIn(serve func(*visit)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch session, caller := s.identify(r); {
		case session != nil:
			serve(&visit{
				w: w, r: r, api: s.api.As(caller), session: session,
				Caller: caller, Query: r.URL.Query(), OnFollower: s.api.OnFollower(),
				Restricted: !s.api.OnAdministrator(),
			})
		case r.Method == http.MethodGet && mayFollowLogin(r.URL.RequestURI()):
			http.Redirect(w, r, link("/login", "next", r.URL.RequestURI()), http.StatusSeeOther)
		default:
			http.Redirect(w, r, "/login", http.StatusSeeOther)
		}
	}
}

// nextPage returns the page that was asked for before the login.
func nextPage(r *http.Request) string {
	if next := r.URL.Query().Get("next"); mayFollowLogin(next) {
		return next
	}
	return "/"
}

func showLogin(w http.ResponseWriter, r *http.Request, status int) {
	render(w, status, "login", map[string]any{
		"Section": "Log in",
		"Next":    nextPage(r),
		"Refused": status != http.StatusOK,
	})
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

// reportRefusal sends the API a request with a wrong token, so that the API counts and logs the
// failed login like any other.
func (s *site) reportRefusal(r *http.Request) {
	asked := request(r, http.MethodGet, "/v1/whoami", nil)
	asked.Header.Set("Authorization", "Bearer")
	s.api.As(admin.Caller{}).ServeHTTP(&recorder{}, asked)
}

func (s *site) logOut(v *visit) {
	s.sessions.end(v.session)
	setCookie(v.w, v.r, "", -1)
	v.redirect("/login")
}

// Limits on login sessions. At a limit the oldest session ends. The limit per token keeps one
// viewer from logging everybody else out.
const (
	sessionLife      = 8 * time.Hour
	maxSessions      = 1024
	maxTokenSessions = 64
)

// Sessions holds the logins to the web pages. It is separate from the pages' handler, so that
// logins survive when the node restarts within its process. The zero value is empty.
type Sessions struct {
	mu  sync.Mutex
	all []*session // oldest first; guarded by mu
}

type session struct {
	key     [sha256.Size]byte // hash of the cookie, so that comparing it leaks nothing through timing
	token   string            // checked again for each request, since it may be revoked
	ends    time.Time
	outcome atomic.Pointer[string] // the confirmation of the last submitted form, until a page has shown it
}

// open begins a session and returns its cookie's value.
func (s *Sessions) open(token string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	same := container.Indexes(len(s.all), func(i int) bool { return s.all[i].token == token })
	if len(same) == maxTokenSessions {
		s.all = slices.Delete(s.all, same[0], same[0]+1)
	} else if len(s.all) == maxSessions {
		s.all = slices.Delete(s.all, 0, 1)
	}
	cookie := rand.Text()
	s.all = append(s.all, &session{key: sha256.Sum256([]byte(cookie)), token: token, ends: time.Now().Add(sessionLife)})
	return cookie
}

// find returns the session of a cookie, or nil.
func (s *Sessions) find(cookie string) *session {
	key := sha256.Sum256([]byte(cookie))
	s.mu.Lock()
	defer s.mu.Unlock()
	return container.Find(s.all, func(found *session) bool { return found.key == key && time.Now().Before(found.ends) })
}

func (s *Sessions) end(which *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(other *session) bool { return other == which })
}
