package traitor

import (
	"fmt"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// confirmationLag is long enough for the others to wait for a member, and too short for them to
// give up on it.
const confirmationLag = time.Second

// rigger is a traitor that keeps the rules of consensus, and tries to rig a draw. It learns the
// lot's name from an event, before that is ordered, and attacks at once. Between attacks it
// confirms events late, so that the others slow down.
type rigger struct {
	attack atomic.Int64 // the number of the attack that is under way, or 0

	lot      string // such as lot/NAME; empty until it has been overheard
	events   uint64
	withheld []heard
}

// admit implements censor.
func (r *rigger) admit(news []heard) []heard {
	for _, h := range news {
		r.overhear(h.message.Events)
	}
	r.withheld = append(r.withheld, news...)

	due := len(r.withheld)
	if !r.Waiting() {
		young := slices.IndexFunc(r.withheld, func(h heard) bool { return time.Since(h.at) < confirmationLag })
		if young >= 0 {
			due = young
		}
	}

	admitted := r.withheld[:due]
	r.withheld = r.withheld[due:]
	return admitted
}

// lotPattern finds a lot's state in an event. The name is one of rand.Text.
var lotPattern = regexp.MustCompile(`(lot/[A-Z2-7]+)/state`)

func (r *rigger) overhear(events []*event.Event) {
	for _, e := range events {
		if found := lotPattern.FindSubmatch(e.Payload); found != nil && r.lot == "" {
			r.lot = string(found[1])
			r.attack.Store(1)
		}
	}
}

// Waiting implements driver.Source.
func (r *rigger) Waiting() bool { return r.attack.Load() > 0 }

// Fill implements driver.Source. Any event may come too late to be ordered, so each has the whole
// attack, in an incarnation of its own.
func (r *rigger) Fill(payload []byte, incarnation uint64, _ int) []byte {
	attack := r.attack.Load()
	if attack == 0 {
		return payload
	}

	r.events++
	header := command.Header{Incarnation: incarnation + r.events}
	for _, cmd := range r.commands(attack) {
		payload = event.AppendTransaction(payload, header.Append(nil), cmd.Append(nil))
		header.Number++
	}
	return payload
}

func (*rigger) watch(*replica.Machine) {}
func (*rigger) saw([]*event.Event)     {}

// inventedUsers match the pattern of the robots' scope.
var inventedUsers = []string{"robot-4", "robot-30", "robot-3 ", "robot-3/a"}

// endOfAttack returns the topic of an attack's last message, which every scope of a robot allows.
func endOfAttack(attack int64) string {
	return fmt.Sprintf("lot/attack-%d/bid/%s", attack, robot(self))
}

func (r *rigger) commands(attack int64) []command.Command {
	own := r.lot + "/bid/" + robot(self)
	var s script

	// More tickets.
	for _, user := range inventedUsers {
		s.connect(user)
		s.bid(r.lot + "/bid/" + user)
	}
	s.connect(robot(self))
	s.bid(own + "/again")
	s.bid(own + "0")

	// A ticket that only some readers see, because it vanishes or moves.
	expiring := s.bid(own)
	expiring.Message.HasExpiry = true
	expiring.Message.Expiry = 1
	s.bid(own).Instructions.Until = command.Until{Term: command.UntilTime, Duration: time.Millisecond}
	s.bid(own)
	s.retain(own, "")
	s.retain(own, "again")

	// Fewer tickets for the others, under their names and under its own.
	for _, node := range honest {
		theirs := r.lot + "/bid/" + robot(node)
		for _, user := range []string{robot(node), robot(self)} {
			s.connect(user)
			s.bid(theirs)
			s.retain(theirs, "")
		}
	}

	// An early or a later deadline, and another result.
	for _, user := range []string{"seller", robot(self)} {
		s.connect(user)
		s.retain(r.lot+"/state", "shut")
		s.retain(r.lot+"/state", "open")
		s.bid(r.lot + "/winner")
	}

	s.bid(endOfAttack(attack))
	return s.commands
}

// script collects commands. Each message belongs to the latest connection.
type script struct {
	commands   []command.Command
	connection uint64
}

func (s *script) connect(user string) {
	s.connection++
	connect := &command.Connect{Connection: s.connection, User: user, ClientID: user + "/rigger"}
	s.commands = append(s.commands, connect)
}

func (s *script) retain(topic, payload string) *command.Publish {
	p := &command.Publish{
		Connection: s.connection,
		Message:    command.Message{Topic: topic, Payload: []byte(payload), QoS: 1, Retain: true},
	}
	s.commands = append(s.commands, p)
	return p
}

func (s *script) bid(topic string) *command.Publish {
	p := s.retain(topic, "rigged")
	p.Instructions = &command.Instructions{If: []command.Condition{{Kind: command.IfAbsent}}}
	return p
}
