// Package bridges_test runs bridges on real nodes against real servers. With -full, the tests have
// the sizes of `make bench OF=bridges`.
package bridges_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

var full = flag.Bool("full", false, "100,000 messages for each kind, long outages, and the figures")

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "6") // the tests mostly wait
	code := m.Run()
	cluster.Cleanup()
	os.Exit(code)
}

// sized chooses by -full.
func sized[T any](small, large T) T {
	if *full {
		return large
	}
	return small
}

// location is a cluster, and the node of it that the test talks to.
type location struct {
	*cluster.Cluster
	t  *testing.T
	at int
}

func start(t *testing.T, nodes int, flags ...string) *location {
	return locationOf(t, cluster.Start(t, nodes, flags...))
}

func locationOf(t *testing.T, c *cluster.Cluster) *location {
	s := &location{Cluster: c, t: t}
	s.Nodes[0].Await("the level for bridges", func() bool {
		status, _ := s.Status(0)
		return status.Node.Level.Level >= 6
	})
	return s
}

func (s *location) check(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

// write writes a file below the configuration directory, and returns its path.
func (s *location) write(name, text string) string {
	path := filepath.Join(s.Dir(), name)
	s.check(os.MkdirAll(filepath.Dir(path), 0o700))
	s.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// try runs foxmq bridge. A node on a busy machine may need longer than the default timeout.
func (s *location) try(args ...string) (string, error) {
	flags := []string{"--admin-addr", s.Nodes[s.at].Admin, "--timeout", kit.Patience.String()}
	cmd := exec.Command(cluster.Binary(s.t), slices.Concat([]string{"bridge"}, args, flags)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run runs foxmq bridge, which has to succeed and print a text.
func (s *location) run(want string, args ...string) string {
	s.t.Helper()
	out, err := s.try(args...)
	if repeatable := args[0] == "pause" || args[0] == "resume"; repeatable && orderedLate(out) {
		out, err = s.try(args...)
	}
	if err != nil || !strings.Contains(out, want) {
		s.t.Fatalf("foxmq bridge %v: %v\n%s\nwant %q", args, err, out, want)
	}
	return out
}

// orderedLate reports whether a command says that a busy machine has not ordered it in time.
func orderedLate(out string) bool {
	return strings.Contains(out, "not confirmed within") || strings.Contains(out, "ordered after its deadline")
}

// fails runs foxmq bridge, which has to fail with a text.
func (s *location) fails(want string, args ...string) {
	s.t.Helper()
	if out, err := s.try(args...); err == nil || !strings.Contains(out, want) {
		s.t.Errorf("foxmq bridge %v: %v\n%s\nwant the error %q", args, err, out, want)
	}
}

// apply applies a configuration, again if a busy machine has not ordered it in time.
func (s *location) apply(format string, args ...any) {
	s.t.Helper()
	file := s.write("bridges.toml", fmt.Sprintf(format, args...))
	kit.Await(s.t, "the configuration to be ordered", func() bool {
		out, err := s.try("apply", "--remove", file)
		if err != nil && !orderedLate(out) {
			s.t.Fatal(out)
		}
		return err == nil
	})
}

// await waits until something holds for a bridge.
func (s *location) await(name, what string, holds func(*bridge.Bridge) bool) (found bridge.Bridge) {
	s.t.Helper()
	node := s.Nodes[s.at]
	token := node.Token()
	if !kit.Comes(sized(1, time.Duration(10))*kit.Patience, func() bool {
		var list bridge.Overview
		_, answer := node.Request(token, http.MethodGet, "/v1/bridges", nil)
		s.check(json.Unmarshal(answer, &list))
		for _, b := range list.Bridges {
			if b.Name == name {
				found = b
			}
		}
		if found.Name != "" && holds(&found) {
			return true
		}
		time.Sleep(50 * time.Millisecond) // each question goes to all nodes
		return false
	}) {
		s.t.Fatalf("waited for %s: %+v", what, found)
	}
	return found
}

func idle(b *bridge.Bridge) bool { return b.State == "running" && b.LagMessages == 0 }

// avoidOwner returns the owner of a bridge, and has the test talk to another node.
func (s *location) avoidOwner(name string) int {
	s.t.Helper()
	owner := *s.await(name, "an owner", func(b *bridge.Bridge) bool { return b.Owner != nil }).Owner
	s.at = (owner + 1) % len(s.Nodes)
	s.WaitReady(s.at)
	return owner
}

func (s *location) awaitLog(node int, text string) {
	s.t.Helper()
	s.Nodes[node].Await(text, func() bool { return strings.Contains(s.Nodes[node].Said(), text) })
}

// publish publishes the messages with the numbers from first up to before end, and waits until all
// are ordered.
func (s *location) publish(first, end int, message func(n int) (topic, payload string)) {
	s.t.Helper()
	c := kit.Dial(s.t, s.Nodes[s.at].MQTT, client.Options{Inflight: 1000})
	defer c.Disconnect()
	acknowledged := func(err error) {
		if err != nil {
			s.t.Error(err)
		}
	}
	for n := first; n < end; n++ {
		topic, payload := message(n)
		s.check(c.PublishAsync(topic, []byte(payload), 1, acknowledged))
	}
	s.check(c.Flush(kit.Context(s.t)))
}

// say publishes some payloads on a topic.
func (s *location) say(topic string, payloads ...string) {
	s.t.Helper()
	s.publish(0, len(payloads), func(n int) (string, string) { return topic, payloads[n] })
}

// listen subscribes, and returns a function that returns the next message.
func (s *location) listen(filter string) func() mqtt.Publish {
	got := make(chan mqtt.Publish, 1000)
	kit.Subscribe(s.t, kit.Dial(s.t, s.Nodes[s.at].MQTT, client.Options{OnMessage: func(p *mqtt.Publish) {
		got <- mqtt.Publish{Topic: p.Topic, Payload: bytes.Clone(p.Payload), Forward: bytes.Clone(p.Forward)}
	}}), filter, 1)
	return func() (p mqtt.Publish) {
		s.t.Helper()
		select {
		case p = <-got:
		case <-time.After(kit.Patience):
			s.t.Fatalf("nothing arrives on %s", filter)
		}
		return p
	}
}

// expect fails the test unless the next message has the topic and the payload.
func (s *location) expect(next func() mqtt.Publish, topic, payload string) {
	s.t.Helper()
	if p := next(); p.Topic != topic || string(p.Payload) != payload {
		s.t.Fatalf("got %q on %s, want %q on %s", p.Payload, p.Topic, payload, topic)
	}
}

// arrives waits until a server has a payload at a target.
func arrives(t *testing.T, server remotes.Server, target, payload string) {
	t.Helper()
	kit.Await(t, payload+" at "+target, func() bool { return has(server, target, payload) })
}

func has(server remotes.Server, target, payload string) bool {
	return slices.ContainsFunc(server.Read(), func(g remotes.Got) bool {
		return g.Target == target && g.Payload == payload
	})
}

// awaitPayloads waits until a list has at least as many payloads as are wanted, and compares them.
func awaitPayloads(t *testing.T, list func() []string, want ...string) {
	t.Helper()
	kit.Comes(kit.Patience, func() bool { return len(list()) >= len(want) })
	if got := list(); !slices.Equal(got, want) {
		t.Fatalf("the remote system has %.200q, want %q", got, want)
	}
}

// awaitPosition waits until the cluster has stored a position after all that was published.
func (s *location) awaitPosition() bridge.Bridge {
	s.t.Helper()
	status, err := s.Status(s.at)
	s.check(err)
	return s.await("b", "the position", func(b *bridge.Bridge) bool { return b.Place > status.Node.Index })
}
