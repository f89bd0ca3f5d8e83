package expiry

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

func writeSettings(t *testing.T, dir, text string) (path string) {
	path = filepath.Join(dir, "foxmq.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRulesFollowTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s, err := Load("", filepath.Join(dir, "foxmq.toml"), zap.NewNop())
		if err != nil {
			t.Fatal(err)
		}
		changed := make(chan struct{}, 10)
		go s.Run(t.Context(), func() { changed <- struct{}{} })

		for _, step := range []struct {
			text     string
			interval uint32
			changes  int
			refused  bool
		}{
			{`message-expiry = "b=1s,+/c=1m"`, 60, 1, false},
			{"\ufeffmessage-expiry = [\r\n  'b=1', # a comment\r\n  '+/c=60s',\r\n]\r\n", 60, 1, false},
			{`message-expiry = ["a,b/#=1h"]`, 3600, 2, false},
			{`message-expiry = ["a,b/#=soon"]`, 3600, 2, true},
			{`message-expiry = [`, 3600, 2, true},
			{`max-inflight = 5`, 0, 3, false},
		} {
			writeSettings(t, dir, step.text)
			time.Sleep(time.Minute)

			got, refused := s.Rules().Interval("a,b/c"), len(s.Refusals()) > 0
			if got != step.interval || len(changed) != step.changes || refused != step.refused {
				t.Errorf("after %s: %d s, %d changes, refused %t", step.text, got, len(changed), refused)
			}
		}
	})
}

func TestGivenRulesReplaceThoseOfTheFile(t *testing.T) {
	s, err := Load("a=1s", writeSettings(t, t.TempDir(), `message-expiry = ["a=1h", "b=1h"]`), zap.NewNop())
	if err != nil || s.Rules().Interval("a") != 1 || s.Rules().Interval("b") != 0 {
		t.Errorf("the rules are %q, %v", s.Rules().Canonical(), err)
	}
}

func TestMistakesInTheFileNameTheirLine(t *testing.T) {
	for text, want := range map[string]string{
		"message-expiry = 3600":           "want an array such as",
		"message-expiry = [3600]":         "want an array such as",
		"[message-expiry]\n'a/#' = '1h'":  "want an array such as",
		"message-expiry = '1h'":           "want FILTER=TIME",
		"message-expiry = ['a=1h, b=2h']": "want one rule in each string",
	} {
		_, err := Load("", writeSettings(t, t.TempDir(), "\n"+text), zap.NewNop())
		if err == nil || !strings.Contains(err.Error(), "foxmq.toml:2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
