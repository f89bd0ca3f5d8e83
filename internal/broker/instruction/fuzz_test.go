package instruction

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// The pieces of which test messages are made. Some are invalid, and many do not fit together.
var (
	someTopics = []string{
		"a", "a", "a", "$SYS/a", "$foxmq/first/a", "$foxmq/first/", "$foxmq/delay/0/a", "$foxmq/delay/4294967295/a",
		"$foxmq/delay/5/$foxmq/first/a", "$foxmq/until/connection/a", "$foxmq/until/30/a", "$foxmq/until/1/$a",
		topic.Atomic,
	}
	somePayloads = []string{
		"", "x", "{" + oneMessage + "}", `{"if": ["absent a"], "once": "7", "reply": true, ` + oneMessage + "}",
	}
	someProperties = []string{
		"other=kept", "if=absent", "if=mine b", "if=claim 5 b", "if=claim 5", "if=12 b", "if=12.3", "if=absent +",
		"once=7", "once=", "reply=1", "reply=probe", "delay=1h", "delay=90000h", "at=2020-01-02t15:04:05z",
		"at=9999-01-02T15:04:05Z", "timer=t", "cancel=t", "until=session", "until=1ns", "until=0s",
	}
)

// FuzzRead takes the properties as lines for the function message.
func FuzzRead(f *testing.F) {
	for i, property := range someProperties {
		name, payload := someTopics[i%len(someTopics)], somePayloads[i%len(somePayloads)]
		f.Add(name, payload, property, i%2 == 0, uint8(i%3))
	}
	f.Add(topic.Atomic, somePayloads[3], "other=kept", false, uint8(0))

	f.Fuzz(func(t *testing.T, name, payload, properties string, retain bool, levelsBelow uint8) {
		if len(properties) > 1<<15 {
			return // a property has a length of two bytes
		}
		m := message(name, payload, strings.Split(properties, "\n")...)
		m.Retain = retain

		// The packet decoder lets nothing else through.
		if topic.ValidName(name) && mqtt.CheckForward(m.Properties) {
			checkRead(t, *m, level.Highest-uint64(levelsBelow)%level.Highest)
		}
	})
}

func TestRandomMessagesGiveValidCommands(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(list []string) string { return list[random.IntN(len(list))] }

	const messages = 10_000
	accepted := 0
	for range messages {
		var properties []string
		for range random.IntN(4) {
			properties = append(properties, pick(someProperties))
		}
		m := message(pick(someTopics), pick(somePayloads), properties...)
		m.Retain = random.IntN(2) == 0

		if checkRead(t, *m, level.Queues+random.Uint64N(level.Highest-level.Queues+1)) {
			accepted++
		}
	}
	if accepted < messages/20 {
		t.Errorf("only %d of %d messages have valid instructions", accepted, messages)
	}
}

// checkRead checks what must hold for any message. It reports whether Read has accepted instructions.
func checkRead(t *testing.T, sent command.Message, machineLevel uint64) (accepted bool) {
	m := sent
	in, found, err := Read(&m, mqtt.V5, machineLevel)

	rest := mqtt.WithoutInstructions(sent.Properties)
	if want := topic.IsForm(sent.Topic) || len(rest) < len(sent.Properties); found != want {
		t.Fatalf("%+v: found is %t", sent, found)
	}
	if !found && (err != nil || !reflect.DeepEqual(m, sent)) {
		t.Fatalf("%+v has no instructions, but became %+v with the error %v", sent, m, err)
	}
	if !found || err != nil {
		return false
	}

	if !bytes.Equal(m.Properties, rest) {
		t.Fatalf("%+v: the properties %q are left, want %q", sent, m.Properties, rest)
	}
	if len(in.Texts) != len(in.If) {
		t.Fatalf("%+v: %d texts for %d conditions", sent, len(in.Texts), len(in.If))
	}
	if in.Atomic != nil {
		m = command.Message{Topic: "a"} // the broker checks the messages of an envelope
	} else if topic.IsForm(m.Topic) {
		t.Fatalf("%+v: the topic form %q is left", sent, m.Topic)
	}

	// A command that the state machine cannot decode would have no effect. The broker refuses some
	// topics, and conditions without a topic unless the message is retained.
	m.Topic = "a"
	m.Retain = true
	publish := &command.Publish{Connection: 1, Message: m, Instructions: &in.Instructions}
	decoder := command.NewDecoder(publish.Append(nil), machineLevel, nil)
	decoder.Command()
	if decoder.Err != nil {
		t.Fatalf("%+v gives %+v, which level %d refuses: %v", sent, in, machineLevel, decoder.Err)
	}
	return true
}
