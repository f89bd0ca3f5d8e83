// Package foxmq is an MQTT broker to embed in a program. It runs one node, alone or in a cluster
// whose nodes put all messages into one order.
//
// A Server is the node. A Client connects the program to it, without a login or a socket:
//
//	srv, err := foxmq.New(foxmq.Options{MQTTAddr: ":1883"})
//	go srv.Run(ctx) // until ctx ends
//	c, err := srv.Client("pricing")
//
// The client publishes and subscribes. Each message has a Place: its position in the order, which
// is the same on every node.
//
//	sub, err := c.Subscribe(ctx, "bid/#", func(ctx context.Context, m *foxmq.Delivery) error {
//		fmt.Println(m.Index, m.Topic, string(m.Payload))
//		return nil
//	})
//	at, err := c.Publish(ctx, foxmq.Message{Topic: "bid/7", Payload: []byte("100")})
//
// Hooks let the program decide who may connect and what may be published. Package foxmqtest runs
// nodes in tests.
//
// # The client
//
// Client, Message and related types are aliases. Package [github.com/foxmq/foxmq/client] documents
// their fields and methods: durable subscriptions, requests, conditions, timers, claims and receipts.
// A program that only connects to a remote cluster imports that package instead of this one.
//
// # Followers
//
// A follower is a node that serves clients but has no vote, so a cluster can have hundreds.
// Server.Invite returns a token, and a node with that token in Options.Join becomes a follower.
//
// # Stability
//
// The exported API is stable: a program that compiles against one version compiles against every
// later one, and behaves the same. Structs may get more fields, so name the fields in literals.
// Functions may get more options.
package foxmq

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/client/embedding"
	"github.com/foxmq/foxmq/internal/server"
)

// Server is one node: an MQTT broker, alone or as a member or follower of a cluster. Create it with
// New and start it with Run. Its methods may be called from any goroutine.
type Server struct {
	inner  *server.Server
	logger *slog.Logger
	events *events
	ran    atomic.Bool // Run has been called
}

// New checks the options and makes a Server. It opens no connection and no listener.
func New(o Options) (*Server, error) {
	if err := o.resolve(); err != nil {
		return nil, fmt.Errorf("foxmq: %w", err)
	}

	parts := o.parts()
	parts.Broker.Hooks = brokerHooks(o.Hooks)
	events := newEvents(o.Hooks, &parts.Broker.Hooks, parts.Log.Named("hooks"))

	inner, err := server.New(parts)
	if err != nil {
		return nil, fmt.Errorf("foxmq: %w", err)
	}
	return &Server{inner: inner, logger: o.Logger, events: events}, nil
}

// Run runs the node until ctx ends. It returns nil after a clean stop, in which clients are
// disconnected and the other nodes receive all acknowledged messages. Run can be called only once.
// If a copy of a follower takes its place, Run waits for a token or the copy's end; Ready says so.
func (s *Server) Run(ctx context.Context) error {
	if s.ran.Swap(true) {
		return errors.New("foxmq: Run was called twice")
	}

	stopEvents := s.events.start()
	defer stopEvents()
	return s.inner.Run(ctx)
}

// Listening waits until the node's listeners are open. The node may not be ready by then, since
// readiness can depend on other nodes.
func (s *Server) Listening(ctx context.Context) error {
	_, err := s.inner.Running(ctx)
	return err
}

// Ready waits until the node is ready, which means that it can order clients' messages. It fails if
// Run has returned. If ctx ends first, the error says why the node is not ready.
func (s *Server) Ready(ctx context.Context) error { return s.inner.Ready(ctx) }

// Reload reads users, permissions, user sources, limits, trust.toml, certificates and the address book
// now. It returns when they have been read, but waits at most 5 s for each, and not once the node
// stops. An invalid file is logged and ignored. Without Reload, changes apply a little later.
func (s *Server) Reload() { s.inner.Reload() }

// Addr returns the address of a listener: "mqtt", "mqtts", "ws", "wss", "quic", "unix", "admin", or
// a Listener.Name. It returns nil if that listener is off, or the node does not listen yet; Listening
// waits for that.
func (s *Server) Addr(listener string) net.Addr { return s.inner.Addr(listener) }

// Dial returns a connection to the node within the process, for any MQTT client library. Such a
// client must log in like any other.
func (s *Server) Dial(ctx context.Context) (net.Conn, error) { return s.inner.Dial(ctx, "") }

// clientPackage has the private functions of package client that the server needs.
var clientPackage = embedding.Registered[Client, Message]()

// Client returns a client for the program itself, which is trusted and needs no socket. The name
// appears in the log and in the client id. Client can be called before Run and Ready. If trust.toml
// makes this node no administrator, the client has the scope of the user that is named like the node.
func (s *Server) Client(name string) (*Client, error) {
	return clientPackage.NewClient(name, embedding.Server{
		Dial:           func(ctx context.Context) (net.Conn, error) { return s.inner.Dial(ctx, name) },
		AwaitAgreement: s.inner.AwaitAgreement,
		Log:            s.logger,
	})
}

// Serve accepts MQTT clients from a listener that the program has opened. It returns when the
// listener fails, or when the node stops, which closes the listener. It returns nil after a
// clean stop.
func (s *Server) Serve(l net.Listener) error { return s.inner.Serve(l) }
