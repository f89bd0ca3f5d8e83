package inspect

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
)

// TimerQuery asks for the timers that are due first.
type TimerQuery struct {
	Limit int `query:"limit" default:"100" from:"1" to:"10000" jsonschema:"how many timers are listed"`
}

// Timer is a message that the cluster will publish later.
type Timer struct {
	ID       uint64    `json:"id"`
	Name     string    `json:"name,omitzero" jsonschema:"its foxmq-timer"`
	DueAt    time.Time `json:"due_at" jsonschema:"later if the cluster stalls meanwhile"`
	Topic    string    `json:"topic"`
	Size     int       `json:"payload_size"`
	User     string    `json:"username,omitzero"`
	ClientID string    `json:"clientid"`
}

// TimerList has the timers that are due first.
type TimerList struct {
	Timers []Timer `json:"timers" jsonschema:"the earliest first"`
	Total  int     `json:"total" jsonschema:"all timers of the cluster"`
}

// Timers returns the timers that are due first.
func (c *Cluster) Timers(_ context.Context, q *TimerQuery) (TimerList, error) {
	list, bytes := TimerList{Timers: []Timer{}}, 0
	err := c.withState(func(m *replica.Machine) {
		list.Total = m.Counts().Timers
		for t := range m.ViewTimers() {
			msg, from := t.Message, t.Message.Sender
			list.Timers = append(list.Timers, Timer{t.ID, t.Name, c.cfg.State.SystemTime(t.Due - m.Gaps()), msg.Topic, len(msg.Payload), from.User, from.ClientID})
			if bytes += len(t.Name) + len(msg.Topic) + len(from.User) + len(from.ClientID); len(list.Timers) == q.Limit || bytes > maxPageBytes {
				return
			}
		}
	})
	return list, err
}
