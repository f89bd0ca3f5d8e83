package logging

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

func TestLimitLeavesOutWhatComesTooOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := Limit(New(Config{Format: "compact", Filter: Filter{level: zapcore.InfoLevel}, Out: &out})).With(
			zap.Int("a", 1),
		)
		lines := func() int { return strings.Count(out.String(), "\n") }
		for range 1000 {
			log.Info("often")
			log.Debug("hidden")
		}
		if lines() != limitBurst {
			t.Errorf("%d lines of 1000 at once", lines())
		}
		if log.Info("another"); lines() != limitBurst+1 {
			t.Error("one message keeps another out")
		}
		out.Reset()
		time.Sleep(limitInterval)
		for range 5 {
			log.Info("often")
		}
		if got := out.String(); lines() != 1 || !strings.Contains(got, "left_out=990") {
			t.Errorf("a second later: %s", got)
		}
		out.Reset()
		time.Sleep(time.Hour)
		log.Info("often")
		log.Info("often")
		if got := out.String(); lines() != 2 || strings.Count(got, "left_out=4") != 1 {
			t.Errorf("an hour later: %s", got)
		}
	})
}
