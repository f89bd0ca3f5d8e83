package instruction

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// These errors say why the instructions for a timer are refused.
var (
	errDelayTopic   = errors.New("want SECONDS/TOPIC after the prefix for a delay, with a whole number of seconds")
	errDelay        = errors.New("want a duration with a unit, such as 500ms, 90s or 1h30m")
	errAt           = errors.New("want a time as in RFC 3339, such as 2026-01-02T15:04:05Z")
	errLongDelay    = errors.New("a message may wait for ten years at most")
	errTwoDelays    = errors.New("a message may have only one of foxmq-delay, foxmq-at and $foxmq/delay/")
	errTwoTimers    = errors.New("a message may have only one foxmq-timer or foxmq-cancel")
	errTimerName    = fmt.Errorf("want a name of 1 to %d bytes", command.MaxTimerName)
	errNoDelay      = errors.New("foxmq-timer needs foxmq-delay, foxmq-at or $foxmq/delay/")
	errCancelDelay  = errors.New("foxmq-cancel cannot have a delay; foxmq-timer replaces a timer")
	errFirstDelayed = errors.New(
		"$foxmq/first/ cannot set or cancel a timer: nothing is retained at once, so every publisher would win",
	)
	errDelayedForm = errors.New("an owned value or an atomic publish cannot be delayed")
	errWillAt      = errors.New("a will cannot have foxmq-at or another fixed time; use a delay")
)

// readDelayTopic takes the delay out of a topic $foxmq/delay/SECONDS/TOPIC, and leaves TOPIC as the
// message's topic.
func (in *Parsed) readDelayTopic(m *command.Message) error {
	number, name, _ := strings.Cut(strings.TrimPrefix(m.Topic, topic.DelayPrefix), "/")
	seconds, err := strconv.ParseUint(number, 10, 32)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return errLongDelay
	case err != nil || name == "":
		return errDelayTopic
	case strings.HasPrefix(name, topic.FirstPrefix):
		return errFirstDelayed
	case strings.HasPrefix(name, topic.DelayPrefix):
		return errTwoDelays
	case topic.IsForm(name):
		return errDelayedForm
	}

	m.Topic = name
	return in.setDelay(topic.DelayPrefix, time.Duration(seconds)*time.Second)
}

// readTimerProperty reads one of the user properties that set or cancel a timer.
func (in *Parsed) readTimerProperty(name, value string) error {
	switch name {
	case mqtt.DelayProperty:
		delay, err := time.ParseDuration(value)
		if err != nil || delay < 0 {
			return fmt.Errorf("%s %.60q: %w", name, value, errDelay)
		}
		return in.setDelay(name, delay)
	case mqtt.AtProperty:
		at, err := time.Parse(time.RFC3339Nano, strings.ToUpper(value)) // RFC 3339 allows t and z
		if err != nil {
			return fmt.Errorf("%s %.60q: %w", name, value, errAt)
		}
		return in.setTimeOfDay(name, at)
	}

	t := in.timer()
	if t.Name != "" {
		return errTwoTimers
	}
	if value == "" || len(value) > command.MaxTimerName {
		return fmt.Errorf("%s: %w", name, errTimerName)
	}
	t.Name = value
	t.Cancel = name == mqtt.CancelProperty
	return nil
}

// timer returns the instruction for a timer, and creates it if necessary.
func (in *Parsed) timer() *command.Timer {
	in.Timer = cmp.Or(in.Timer, &command.Timer{})
	return in.Timer
}

// setDelay records the delay that the named instruction asks for.
func (in *Parsed) setDelay(by string, delay time.Duration) error {
	switch {
	case in.delayedBy != "":
		return errTwoDelays
	case delay > command.MaxDelay:
		return errLongDelay
	}
	in.timer().Delay = delay
	in.delayedBy = by
	return nil
}

// setTimeOfDay records the time that the named instruction asks for.
func (in *Parsed) setTimeOfDay(by string, at time.Time) error {
	delay := max(0, time.Until(at))
	if err := in.setDelay(by, delay); err != nil {
		return err
	}
	if ns := at.UnixNano(); delay > 0 && ns > 0 && ns <= command.MaxTime {
		in.Timer.At = ns
	}
	return nil
}

// completeTimer checks that the instructions for a timer fit together, and leaves only the delay if
// the machine level has no times of day. The argument sent is the topic as the client sent it.
func (in *Parsed) completeTimer(sent string, machineLevel uint64) error {
	switch t := in.Timer; {
	case t == nil:
	case strings.HasPrefix(sent, topic.FirstPrefix):
		return errFirstDelayed
	case t.Cancel && in.delayedBy != "":
		return errCancelDelay
	case !t.Cancel && in.delayedBy == "":
		return errNoDelay
	case machineLevel < level.TimesOfDay:
		t.At = 0
	}
	return nil
}
