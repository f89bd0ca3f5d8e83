package kafka

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// lastFailure keeps the latest error after which the client has tried again, which it only shows to loggers and hooks.
type lastFailure struct{ atomic.Pointer[error] }

// Level implements kgo.Logger.
func (*lastFailure) Level() kgo.LogLevel { return kgo.LogLevelInfo }

// Log implements kgo.Logger.
func (f *lastFailure) Log(_ kgo.LogLevel, _ string, fields ...any) {
	for _, field := range fields {
		if err, ok := field.(error); ok {
			f.Store(&err)
		}
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (f *lastFailure) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if err != nil {
		f.Store(new(fmt.Errorf("the connection was closed: %w", err)))
	}
}
