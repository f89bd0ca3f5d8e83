package instruction

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

const oneMessage = `"messages": [{"topic": "a", "payload": "x", "retain": true}]`

// message returns a message with properties such as "if=absent", which stands for foxmq-if.
func message(name, payload string, properties ...string) *command.Message {
	var list mqtt.UserProperties
	for _, text := range properties {
		key, value, _ := strings.Cut(text, "=")
		list = list.Add("foxmq-"+key, value)
	}
	return &command.Message{Topic: name, Payload: []byte(payload), Properties: list}
}

func retained(m *command.Message) *command.Message {
	m.Retain = true
	return m
}

func mustRead(t *testing.T, m *command.Message, machineLevel uint64) Parsed {
	t.Helper()
	in, found, err := Read(m, mqtt.V5, machineLevel)
	if !found || err != nil {
		t.Fatalf("%s: found is %t, and the error is %v", m.Topic, found, err)
	}
	return in
}

func TestInstructionsLeaveTheMessage(t *testing.T) {
	absent := []command.Condition{{Kind: command.IfAbsent}}
	for _, test := range []struct {
		sent, left *command.Message
		want       command.Instructions
	}{
		{message("$foxmq/first/a", "x"), retained(message("a", "x")), command.Instructions{If: absent}},
		{
			message("a", "x", "once=7", "other=kept"), message("a", "x", "other=kept"),
			command.Instructions{Once: "7"},
		},
		{
			message("a", "x", "if=claim 5 b c", "if=mine d"), message("a", "x"),
			command.Instructions{If: []command.Condition{
				{Kind: command.IfClaim, Token: 5, Topic: "b c"}, {Kind: command.IfMine, Topic: "d"},
			}},
		},
		{
			message("$foxmq/delay/90/a", "x", "timer=t"), message("a", "x"),
			command.Instructions{Timer: &command.Timer{Name: "t", Delay: 90 * time.Second}},
		},
		{
			message("a", "", "cancel=t"), message("a", ""),
			command.Instructions{Timer: &command.Timer{Name: "t", Cancel: true}},
		},
		{
			message("$foxmq/until/30/a", "x"), retained(message("a", "x")),
			command.Instructions{Until: command.Until{Term: command.UntilTime, Duration: 30 * time.Second}},
		},
	} {
		in := mustRead(t, test.sent, level.Highest)
		if !reflect.DeepEqual(in.Instructions, test.want) {
			t.Errorf("got the instructions %+v, want %+v", in.Instructions, test.want)
		}
		if !reflect.DeepEqual(test.sent, test.left) {
			t.Errorf("the message is now %+v, want %+v", test.sent, test.left)
		}
	}
}

func TestEachFaultHasItsError(t *testing.T) {
	for want, m := range map[error]*command.Message{
		errFirstTopic:       message("$foxmq/first/$SYS", "x"),
		errFirstEmpty:       message("$foxmq/first/a", ""),
		errFirstDelayed:     message("$foxmq/first/a", "x", "delay=1s"),
		errCondition:        message("a", "x", "if=perhaps", "once="), // the first fault counts
		errIfToken:          message("a", "x", "if=claim b"),
		errIfTopic:          message("a", "x", "if=absent b/#"),
		errOnce:             message("a", "x", "once="),
		errOnceTwice:        message("a", "x", "once=1", "once=2"),
		errDelay:            message("a", "x", "delay=-1s"),
		errDelayTopic:       message("$foxmq/delay/soon/a", "x"),
		errLongDelay:        message("$foxmq/delay/99999999999/a", "x"),
		errDelayedForm:      message("$foxmq/delay/1/$foxmq/atomic", "x"),
		errAt:               message("a", "x", "at=noon"),
		errTwoDelays:        message("$foxmq/delay/1/a", "x", "delay=1s"),
		errTwoTimers:        message("a", "x", "timer=t", "cancel=t"),
		errNoDelay:          message("a", "x", "timer=t"),
		errCancelDelay:      message("a", "x", "cancel=t", "delay=1s"),
		errUntil:            message("a", "x", "until=ever"),
		errUntilTopic:       message("$foxmq/until/session", "x"),
		errUntilRange:       message("$foxmq/until/0/a", "x"),
		errTwoUntils:        message("$foxmq/until/session/a", "x", "until=1s"),
		errEnvelopeProperty: message(topic.Atomic, "{"+oneMessage+"}", "once=1"),
		errEnvelopeRetain:   retained(message(topic.Atomic, "{"+oneMessage+"}")),
		errUnnamedTopic:     message(topic.Atomic, `{"if": ["absent"], `+oneMessage+"}"),
	} {
		if _, found, err := Read(m, mqtt.V5, level.Highest); !found || !errors.Is(err, want) {
			t.Errorf("got the error %q, want %q", err, want)
		}
	}
}

func TestARefusedMessageKeepsWhatItsReplyNeeds(t *testing.T) {
	m := message("a", "x", "if=perhaps", "reply=1")
	m.Properties = (&mqtt.Forwarded{CorrelationData: []byte("7"), UserProperties: m.Properties}).Append(nil)

	in, _, err := Read(m, mqtt.V5, level.Highest)
	if err == nil || !in.Reply || in.ReplyTopic != "a" || string(in.Correlation) != "7" {
		t.Errorf("got %+v and the error %v", in, err)
	}
}

func TestAnInstructionNeedsItsLevel(t *testing.T) {
	for _, test := range []struct {
		sent  command.Message
		name  string
		needs uint64
	}{
		{*message("a", "x", "once=1"), mqtt.OnceProperty, level.Instructions},
		{*message("$foxmq/until/session/a", "x"), mqtt.UntilProperty, level.OwnedValues},
		{*message(topic.Atomic, "{"+oneMessage+"}"), topic.Atomic, level.AtomicPublishes},
	} {
		want := level.TooLow(test.needs, test.name).Error()
		for _, low := range []uint64{1, test.needs - 1} {
			if _, _, err := Read(new(test.sent), mqtt.V5, low); err == nil || err.Error() != want {
				t.Errorf("at level %d: got the error %v, want %q", low, err, want)
			}
		}
		mustRead(t, &test.sent, test.needs)
	}
}

func TestATimeOfDayIsOnlyADelayBelowItsLevel(t *testing.T) {
	at := time.Now().Add(24 * time.Hour)
	for machineLevel, want := range map[uint64]int64{level.TimesOfDay: at.UnixNano(), level.TimesOfDay - 1: 0} {
		in := mustRead(t, message("a", "x", "at="+at.Format(time.RFC3339Nano)), machineLevel)
		if in.Timer.At != want || in.Timer.Delay < 23*time.Hour {
			t.Errorf("at level %d: got the timer %+v", machineLevel, in.Timer)
		}
	}
}

func TestOnlyABareBidHasABidTopic(t *testing.T) {
	for m, want := range map[*command.Message]string{
		message("$foxmq/first/a", "x"):                                "a",
		message(topic.Atomic, `{"if": ["absent a"], `+oneMessage+"}"): "a",
		message(topic.Atomic, `{"if": ["absent b"], `+oneMessage+"}"): "",
		message("$foxmq/first/a", "x", "until=session"):               "",
		message("$foxmq/first/a", "x", "if=mine b"):                   "",
	} {
		if in := mustRead(t, m, level.Highest); in.BidTopic != want {
			t.Errorf("%+v: the bid's topic is %q, want %q", in.Instructions, in.BidTopic, want)
		}
	}
}

func TestAWillHasOnlyConditionsAndDelays(t *testing.T) {
	for m, want := range map[*command.Message]error{
		message("a", "x", "if=mine b", "delay=1s"):   nil,
		message("$foxmq/until/session/a", "x"):       errWillForm,
		message("a", "x", "reply=1"):                 errWill,
		message("a", "x", "at=2020-01-02T15:04:05Z"): errWillAt,
	} {
		in := mustRead(t, m, level.Highest)
		if err := in.CheckWill(false); !errors.Is(err, want) {
			t.Errorf("got the error %v, want %v", err, want)
		}
	}
}
