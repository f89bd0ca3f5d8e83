package logging

import (
	"log/slog"
	"testing"

	"go.uber.org/zap/zapcore"
)

func TestZapLevelRoundsDown(t *testing.T) {
	for level, want := range map[slog.Level]zapcore.Level{
		-1000: Trace, -5: Trace, -4: zapcore.DebugLevel, -1: zapcore.DebugLevel,
		0: zapcore.InfoLevel, 3: zapcore.InfoLevel,
		4: zapcore.WarnLevel, 7: zapcore.WarnLevel, 8: zapcore.ErrorLevel, 1000: zapcore.ErrorLevel,
	} {
		if got := zapLevel(level); got != want {
			t.Errorf("level %d: got %v, want %v", level, got, want)
		}
	}
}
