package kafka

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// retried finds the code for which the client repeats records. It names that only in its summary of an answer, at the level debug.
var retried = regexp.MustCompile(`retrying@[^(]*\((.*?)\)}`)

// lastFailure keeps the latest error after which the client has tried again, which it only shows to loggers and hooks.
type lastFailure struct{ atomic.Pointer[error] }

// Level implements kgo.Logger.
func (*lastFailure) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Log implements kgo.Logger.
func (f *lastFailure) Log(level kgo.LogLevel, message string, fields ...any) {
	for _, field := range fields {
		if err, ok := field.(error); ok && level != kgo.LogLevelDebug {
			f.Store(new(err))
		} else if summary, _ := field.(string); message == "produced" && strings.Contains(summary, "retrying@") {
			if found := retried.FindStringSubmatch(summary); found != nil {
				f.Store(new(errors.New(found[1])))
			}
		}
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (f *lastFailure) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if err != nil {
		f.Store(new(fmt.Errorf("the connection was closed: %w", err)))
	}
}
