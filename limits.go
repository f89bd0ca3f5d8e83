package foxmq

import (
	"fmt"
	"sync"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
)

// limits are the options with what operators have changed while the server runs. They outlive its instances.
type limits struct {
	mu      sync.Mutex
	started Options        // guarded by mu
	now     Options        // guarded by mu
	broker  *broker.Broker // of the latest instance; guarded by mu
}

// apply puts the limits in force in the broker of a new instance.
func (l *limits) apply(started *Options, b *broker.Broker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broker == nil {
		l.started, l.now = *started, *started
	}
	l.broker = b
	l.enforce()
}

func (l *limits) enforce() { l.broker.SetLimits(func(c *broker.Config) { config.Copy(c, &l.now) }) }

func (l *limits) options() Options {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now
}

// List implements admin.Settings.
func (l *limits) List() map[string]config.Live {
	l.mu.Lock()
	defer l.mu.Unlock()
	return config.ListLive(&l.now, &l.started)
}

// Change implements admin.Settings.
func (l *limits) Change(values map[string]string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.now
	if err := config.ChangeLive(&next, values); err != nil {
		return err
	}
	if most := listener.Affordable(next.MaxConnections, zap.NewNop()); most < next.MaxConnections {
		return fmt.Errorf("max-connections: the limit of open files (ulimit -n) leaves room for %d", most)
	}
	if err := next.agree(); err != nil {
		return err
	}
	l.now = next
	l.enforce()
	return nil
}
