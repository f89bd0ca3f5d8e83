package sources

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// quoting is a source whose server repeats the query in its error.
type quoting struct{}

func (quoting) Ask(_ context.Context, l *Login) (*Grant, error) {
	return nil, fmt.Errorf("invalid input syntax: %q and %q", l.User, l.Password)
}

func TestAnErrorDoesNotQuoteCredentials(t *testing.T) {
	s := mustLoad(t, "[[source]]\ntype = 'cluster'\n")
	core, logs := observer.New(zap.InfoLevel)
	m := s.all()[0]
	m.source, m.log = quoting{}, zap.New(core)
	l := alice("my secret")
	l.User = "x7Kq9Lm2Zp4RwT8bN3vY"
	_, err := s.Authenticate(t.Context(), l, nobody)
	for _, text := range []string{fmt.Sprint(logs.All()[0].ContextMap()), m.status().Problem, err.Error()} {
		if !strings.Contains(text, `invalid input syntax: "***" and "***"`) {
			t.Error(text)
		}
	}
}
