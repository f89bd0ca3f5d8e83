package foxmq

import (
	"fmt"
	"sync"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/server"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// On a small node, each of these buffers gets only a part of the memory. They are seldom full together.
const (
	queuedPart   = 6
	incomingPart = 16
	pendingPart  = 32
)

// leastBuffer returns the size of a buffer in which small messages can pass the largest one.
func leastBuffer(maxPacketSize int) int { return (maxPacketSize + messageOverhead) * 3 / 2 }

// settings holds the options, including the changes that operators make while the server runs. It is
// kept when the node restarts within the process.
type settings struct {
	log *zap.Logger

	mu      sync.Mutex
	started Options        // the options at the server's start; guarded by mu
	now     Options        // the options with operators' changes; guarded by mu
	broker  *broker.Broker // the broker of the latest instance; guarded by mu
	pool    *txpool.Pool   // its pool; guarded by mu

	memory memory.Limit // guarded by mu
	packet int          // the highest max-packet-size so far, which connected clients may still use; guarded by mu
}

func newSettings(o Options, log *zap.Logger) *settings {
	return &settings{log: log, started: o, now: o}
}

func (s *settings) options() Options {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

// Check implements server.Settings.
func (s *settings) Check(facts server.Facts) {
	o := s.options()
	o.warnOfIdle(facts.Identity, facts.Asked, s.log)
	o.warnOfBuffers(facts.Memory, s.log)
}

// Start implements server.Settings. It also lowers max-connections to what the system allows.
func (s *settings) Start(facts server.Facts) {
	o := s.options()
	o.Dir = facts.Dir
	o.warnOfIdle(facts.Identity, facts.Asked, s.log)
	o.MaxConnections = listener.ConnectionLimit(o.MaxConnections, s.log)
	o.warnOfBuffers(facts.Memory, s.log)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = o
	s.now = o
}

// Reloaded implements server.Settings.
func (s *settings) Reloaded(id *identity.Identity) {
	o := s.options()
	logWarnings(s.log, o.idleFiles(id))
}

// BrokerLimits implements server.Settings.
func (s *settings) BrokerLimits() broker.Limits {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.started.brokerLimits()
}

// Apply implements server.Settings.
func (s *settings) Apply(b *broker.Broker, pool *txpool.Pool, limit memory.Limit) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.broker = b
	s.pool = pool
	s.memory = limit
	s.updateBroker()
}

// SetMemory implements server.Settings.
func (s *settings) SetMemory(limit memory.Limit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory = limit
	s.updateBroker()
}

// updateBroker gives the broker the options, with buffers that fit the memory. The caller holds mu.
func (s *settings) updateBroker() {
	s.packet = max(s.packet, s.now.MaxPacketSize)
	if usual := defaultOptions().MaxQueuedBytesTotal; s.started.MaxQueuedBytesTotal == usual {
		s.now.MaxQueuedBytesTotal = s.memory.Fit(usual, queuedPart, leastBuffer(s.packet))
	}
	if usual := defaultOptions().MaxPendingBytes; s.started.MaxPendingBytes == usual {
		s.now.MaxPendingBytes = s.memory.Fit(usual, pendingPart, leastBuffer(s.packet))
		s.pool.Limit(s.now.MaxPendingBytes)
	}

	limits := s.now.brokerLimits()
	limits.MaxIncomingBytes = s.memory.Fit(broker.DefaultIncomingBytes, incomingPart, 4*s.packet)
	s.broker.SetLimits(limits)
}

// Limits implements server.Settings.
func (s *settings) Limits() status.Limits {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now.statusLimits()
}

// List implements admin.Settings.
func (s *settings) List() map[string]config.Live {
	s.mu.Lock()
	defer s.mu.Unlock()
	return config.ListLive(&s.now, &s.started)
}

// Change implements admin.Settings.
func (s *settings) Change(values map[string]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	// The fitted buffers grow with max-packet-size, so they must not limit it.
	next := s.now
	next.MaxPendingBytes = s.started.MaxPendingBytes
	next.MaxQueuedBytesTotal = s.started.MaxQueuedBytesTotal

	if err := config.ChangeLive(&next, values); err != nil {
		return err
	}
	if most := listener.ConnectionLimit(next.MaxConnections, zap.NewNop()); most < next.MaxConnections {
		return fmt.Errorf("max-connections: the limit of open files (ulimit -n) leaves room for %d", most)
	}
	if err := next.checkConsistency(); err != nil {
		return err
	}

	logWarnings(s.log, next.idleLimits())
	s.now = next
	s.updateBroker()
	return nil
}
