package instruction

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// These errors say why the instruction for an owned value is refused.
var (
	errUntil      = errors.New("want connection, session, or a duration with a unit, such as 30s")
	errUntilTopic = errors.New("want $foxmq/until/WHEN/TOPIC, where WHEN is connection, session or a number of seconds")
	errUntilRange = errors.New("the duration of an owned value must be above 0, and at most ten years")
	errTwoUntils  = errors.New("a message may have only one of foxmq-until and $foxmq/until/")
)

// namedTerms has the terms that need no duration.
var namedTerms = map[string]command.Term{
	command.UntilConnection.String(): command.UntilConnection,
	command.UntilSession.String():    command.UntilSession,
}

// readUntilTopic takes the term out of a topic $foxmq/until/WHEN/TOPIC, and leaves TOPIC as the
// message's topic.
func (in *Parsed) readUntilTopic(m *command.Message) error {
	when, name, _ := strings.Cut(strings.TrimPrefix(m.Topic, topic.UntilPrefix), "/")
	if name == "" {
		return errUntilTopic
	}
	m.Topic = name
	m.Retain = true

	if term, named := namedTerms[when]; named {
		return in.setUntil(term, 0)
	}

	seconds, err := strconv.ParseUint(when, 10, 32)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return errUntilRange
	case err != nil:
		return errUntilTopic
	}
	return in.setUntil(command.UntilTime, time.Duration(seconds)*time.Second)
}

// readUntilProperty reads the value of mqtt.UntilProperty.
func (in *Parsed) readUntilProperty(value string) error {
	if term, named := namedTerms[value]; named {
		return in.setUntil(term, 0)
	}

	duration, err := time.ParseDuration(value)
	if err != nil {
		return fmt.Errorf("%s %.60q: %w", mqtt.UntilProperty, value, errUntil)
	}
	return in.setUntil(command.UntilTime, duration)
}

func (in *Parsed) setUntil(term command.Term, duration time.Duration) error {
	switch {
	case in.Until.Term != 0:
		return errTwoUntils
	case term == command.UntilTime && (duration <= 0 || duration > command.MaxDelay):
		return errUntilRange
	}

	in.Until = command.Until{Term: term, Duration: duration}
	return nil
}
