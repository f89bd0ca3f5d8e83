package traitor

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/inside"
)

// thief is a real node whose program submits any command, past all checks of its broker.
type thief struct {
	t          *testing.T
	host       string
	user       string // whom the rules let it serve
	server     *foxmq.Server
	connection uint64 // the last one that it has made up; its broker does not reach these numbers
	cuts       bool   // it sends each command in fragments
}

// read shows the state, with all that was ordered before.
func (th *thief) read(f func(*replica.Machine)) {
	th.t.Helper()
	th.expect(effect.Applied, &command.Tick{})
	kit.Must(th.t, inside.Instance(th.t, th.server).Node().Do(f))
}

// expect submits commands, and wants each to have the outcome.
func (th *thief) expect(want effect.Outcome, commands ...command.Command) {
	th.t.Helper()
	var sent []command.Command
	var last []int // for each command, the place of its outcome
	for _, cmd := range commands {
		sent = append(sent, th.pack(cmd)...)
		last = append(last, len(sent)-1)
	}

	parts := inside.Instance(th.t, th.server)
	outcomes, err := parts.Broker().Order(kit.Context(th.t), fair.Key{}, sent...)
	if len(outcomes) < len(sent) {
		th.t.Fatalf("%s: %v", th.host, err)
	}
	for i, cmd := range commands {
		if got := outcomes[last[i]]; got != want {
			th.t.Errorf("%s, cuts %t: %T %+v has outcome %d, want %d", th.host, th.cuts, cmd, cmd, got, want)
		}
	}
}

// disguised is a command that a follower's own program takes for a client's.
type disguised struct {
	command.Release
	hidden command.Command
}

func (d *disguised) Append(dst []byte) []byte { return d.hidden.Append(dst) }

func (th *thief) pack(cmd command.Command) (fragments []command.Command) {
	if !th.cuts {
		return []command.Command{&disguised{hidden: cmd}}
	}

	encoded := cmd.Append(nil)
	half := (len(encoded) + 1) / 2
	for data := range slices.Chunk(encoded, half) {
		span := command.Span{Total: len(encoded), Offset: len(fragments) * half, Data: data}
		fragments = append(fragments, &command.Fragment{Span: span})
	}
	return fragments
}

// connect begins a connection, which the following methods then use.
func (th *thief) connect(user, client string) *command.Connect {
	th.connection++
	return &command.Connect{Connection: th.connection, User: user, ClientID: client, Expiry: 3600}
}

func (th *thief) publish(name string, in *command.Instructions) *command.Publish {
	return &command.Publish{Connection: th.connection, Message: forgery(name), Instructions: in}
}

func (th *thief) subscribe(filter string) *command.Subscribe {
	return &command.Subscribe{
		Connection:    th.connection,
		Subscriptions: []command.Subscription{{Filter: filter, QoS: 1}},
		Queues:        &command.QueueTerms{Window: 1},
		Lease:         &command.Lease{},
	}
}
