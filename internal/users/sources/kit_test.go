package sources

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"
	"go.uber.org/zap"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// load reads the sources in a text.
func load(t *testing.T, text string) (*Sources, error) {
	t.Helper()
	file := write(t, "foxmq.toml", text)
	s, err := Load(file, zap.NewNop())
	t.Cleanup(s.Close)
	return s, err
}

func mustLoad(t *testing.T, text string) *Sources {
	t.Helper()
	s, err := load(t, text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// serve runs an HTTP server until the test ends.
func serve(t *testing.T, h http.HandlerFunc) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s
}

// answering answers every request with a status and a body.
func answering(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body)) // the client may not read all
	}
}

func alice(password string) *Login {
	return &Login{ClientID: "c1", User: "alice", Address: netip.MustParseAddr("192.0.2.1"), Password: []byte(password)}
}

func nobody(string) bool { return false }

// outcome names what became of a login.
func outcome(err error) string {
	switch {
	case err == nil:
		return "in"
	case errors.Is(err, ErrWrong):
		return "wrong"
	case errors.Is(err, ErrUnknown):
		return "unknown"
	}
	return "no answer"
}
