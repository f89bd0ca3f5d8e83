package foxmq

import "github.com/foxmq/foxmq/internal/replica"

// NewClient is for tests of a client that outlives its server.
var NewClient = newClient

// HoldApplier blocks the goroutine that applies the stream until release is closed.
func (s *Server) HoldApplier(release <-chan struct{}) {
	i, _, _ := s.instance()
	held := make(chan struct{})
	go i.node.Do(func(*replica.Machine) { close(held); <-release })
	<-held
}

// DialAs connects a client from NewClient with a server.
var DialAs = (*Server).dial

// WithoutInstructions is tested by itself, since only an earlier release can store such a message.
var WithoutInstructions = withoutInstructions
