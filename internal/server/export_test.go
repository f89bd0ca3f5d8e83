package server

import (
	"context"

	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// HoldApplier blocks the goroutine that applies the stream until release is closed.
func (s *Server) HoldApplier(release <-chan struct{}) {
	i, _, _ := s.instance()
	held := make(chan struct{})
	go i.node.Do(func(*replica.Machine) { close(held); <-release })
	<-held
}

// PublishUnchecked publishes a message without the broker's checks, so that it can have what only
// an earlier release would store.
func (s *Server) PublishUnchecked(ctx context.Context, m command.Message) error {
	const connection = 1 << 40 // a number that the broker does not reach
	i, _, _ := s.instance()
	_, err := i.broker.Order(ctx, fair.Key{},
		&command.Connect{Connection: connection, ClientID: "unchecked", Clean: true},
		&command.Publish{Connection: connection, Message: m}, &command.End{Connection: connection})
	return err
}

// AccessLacks returns the access settings in which a follower differs from the members.
func (s *Server) AccessLacks() []string {
	if i, _, _ := s.instance(); i != nil {
		return container.Map(i.accessState().Differing, access.Part.String)
	}
	return nil
}

// Status returns the body of /status. The node must run.
func (s *Server) Status() status.Status {
	i, _, _ := s.instance()
	return i.monitor.Status()
}

// Settings returns the settings that operators can change.
func (s *Server) Settings() Settings { return s.config.Settings }
