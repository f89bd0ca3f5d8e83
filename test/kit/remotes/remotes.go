// Package remotes runs the remote systems of bridges for tests: Kafka, a webhook, Mosquitto
// and Redis.
package remotes

import (
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/kit"
)

// Refused names a Kafka topic, Redis stream or MQTT topic to which the test servers always refuse
// messages. The webhook and Mosquitto also refuse the topics below it.
const Refused = "refused"

// Server has the methods that all these remote systems share.
type Server interface {
	Stop()
	Start()
	Slow(time.Duration)
	Secure(dir string)
	// Read returns all messages that have arrived so far. It also works after Stop, which only cuts
	// off bridges.
	Read() []Got
}

// Got is a message that has arrived at a server.
type Got struct {
	Target  string // where it arrived: the Kafka topic, Redis stream or MQTT topic
	Topic   string // the MQTT topic that the bridge sent with it
	ID      string // the idempotency key
	Origin  string // the user property foxmq-origin: its ID in the system that a bridge imported it from; webhook only
	Payload string
}

// arrivals collects messages.
type arrivals struct {
	mu  sync.Mutex
	got []Got
}

func (a *arrivals) add(got ...Got) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.got = append(a.got, got...)
}

// Read implements Server.
func (a *arrivals) Read() []Got {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clip(a.got)
}

// Need skips the test if a program is not installed, or fails it if the variable CI is set.
func Need(t testing.TB, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil && os.Getenv("CI") != "" {
		t.Fatal(err)
	} else if err != nil {
		t.Skip(err)
	}
}

// Run starts a server and waits until it listens. The server is killed when the test ends, even if
// the test process crashes, or earlier by a call of kill.
func Run(t testing.TB, addr string, command ...string) (kill func()) {
	t.Helper()
	Need(t, command[0])
	cmd := exec.Command("setpriv", append([]string{"--pdeathsig=KILL"}, command...)...)
	kit.Must(t, cmd.Start())
	kill = sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	t.Cleanup(kill)
	kit.Await(t, command[0]+" to listen", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return kill
}
