package bridge

import (
	"errors"
	"testing"

	"go.uber.org/zap"
)

func TestAProblemKeepsJoinedErrorsApart(t *testing.T) {
	var p problem
	p.set(errors.Join(errors.New("a: no answer"), errors.New("b: refused")), zap.NewNop(), "fails", "works")

	if got, want := p.get(), "a: no answer; b: refused"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
