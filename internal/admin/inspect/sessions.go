package inspect

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/replica"
)

// Session is a persistent session.
type Session struct {
	ClientID      string    `json:"clientid"`
	Username      string    `json:"username" jsonschema:"empty for an anonymous client"`
	Connected     bool      `json:"connected"`
	LastSeen      time.Time `json:"last_seen,omitzero" jsonschema:"when its connection ended; absent if it is connected, or if that is unknown"`
	ExpiresAt     time.Time `json:"expires_at,omitzero" jsonschema:"absent if it is connected, or never expires"`
	Subscriptions int       `json:"subscriptions_cnt"`
	Messages      int       `json:"messages" jsonschema:"its backlog: messages that wait, or are not acknowledged"`
	Bytes         int64     `json:"bytes" jsonschema:"what the backlog counts towards the limit session_waiting_bytes"`
	HistoryFrom   uint64    `json:"history_from,omitempty" jsonschema:"the index from which further messages wait in the history; they are not counted above"`
	Lost          uint64    `json:"lost" jsonschema:"acknowledged messages that were dropped for it, as this node has counted them"`
}

// SessionFilter selects the persistent sessions that meet all of its conditions.
type SessionFilter struct {
	Username        string `query:"username"`
	Anonymous       bool   `query:"anonymous" jsonschema:"only sessions of anonymous clients"`
	Prefix          string `query:"prefix" jsonschema:"the beginning of the client id"`
	OfflineFor      int64  `query:"offline_for" to:"4294967295" jsonschema:"only sessions that have been disconnected for at least so many seconds"`
	LastSeenUnknown bool   `query:"last_seen_unknown" jsonschema:"only disconnected sessions without last_seen"`
	MinMessages     int64  `query:"min_messages" jsonschema:"the least backlog, in messages"`
	MinBytes        int64  `query:"min_bytes" jsonschema:"the least backlog, in bytes"`
}

// SessionQuery filters and sorts sessions.
type SessionQuery struct {
	SessionFilter
	Sort string `query:"sort" default:"clientid" of:"clientid,username,messages,bytes,last_seen"`
	Paging
}

// Check validates the query.
func (q SessionQuery) Check() error { return q.check() }

// matcher returns the filter as a function. OfflineFor selects what was last seen by the cutoff.
func (f *SessionFilter) matcher(m *replica.Machine, cutoff int64) func(*replica.SessionView) bool {
	isUser := namesUser(f.Username)
	return func(s *replica.SessionView) bool {
		seen := m.LastSeen(s)
		switch {
		case !s.Persistent, strings.HasPrefix(s.ClientID, OwnClients),
			!strings.HasPrefix(s.ClientID, f.Prefix),
			int64(s.Unfinished)+int64(min(s.HistoryFrom, 1)) < f.MinMessages, // the history counts as one
			s.WaitingBytes < f.MinBytes,
			f.OfflineFor > 0 && (seen == 0 || seen > cutoff),
			f.LastSeenUnknown && (seen != 0 || s.Connected),
			f.Anonymous && !s.Anonymous:
			return false
		}
		return f.Username == "" || isUser(s.User)
	}
}

// cutoff returns the steady time by which a client must have left to meet the filter now. It is
// never after the last transaction, so a connection that ends later also ends after the cutoff.
func (c *Cluster) cutoff(m *replica.Machine, f *SessionFilter) int64 {
	idle := max(0, time.Since(c.cfg.State.SystemTime(m.Time()-m.Gaps())))
	offline := time.Duration(f.OfflineFor) * time.Second
	return m.Time() - int64(max(0, offline-idle))
}

// Sessions returns a page of the persistent sessions. It needs no other node.
func (c *Cluster) Sessions(ctx context.Context, q *SessionQuery) (List[Session], error) {
	l := lister[SessionQuery, Session]{cluster: c}
	stored := source[SessionQuery, Session]{scan: c.scanSessions, row: c.describeSession}
	keys, count, err := l.scan(ctx, stored, q)
	if err != nil {
		return List[Session]{}, err
	}

	skip := min(len(keys), (q.Page-1)*q.Limit)
	rows, index, err := l.read(ctx, stored, keys, &excerpt{Skip: skip, Take: len(keys) - skip})

	origin := Origin{Index: index, Silent: []rpc.Silent{}}
	list := List[Session]{
		Data: []Session{},
		Meta: Meta{Page: q.Page, Limit: q.Limit, Count: count, HasNext: count > len(keys), Origin: origin},
	}
	for _, row := range rows {
		if row != nil {
			list.Data = append(list.Data, *row)
		}
	}
	return list, err
}

func (c *Cluster) scanSessions(m *replica.Machine, q *SessionQuery, goOn func() bool, found func(key)) {
	matches := q.matcher(m, c.cutoff(m, &q.SessionFilter))

	var s replica.SessionView // outside the loop, so that it is allocated once
	for s = range m.ViewSessions() {
		if matches(&s) {
			found(sessionKey(m, &s, q.Sort))
		}
		if !goOn() {
			return
		}
	}
}

func sessionKey(m *replica.Machine, s *replica.SessionView, sort string) key {
	k := key{client: s.ClientID}
	switch sort {
	case "username":
		k.text = s.User
	case "messages":
		k.number = uint64(s.Unfinished)
		if s.HistoryFrom > 0 { // it has more than the memory would take
			k.number += math.MaxUint32
		}
	case "bytes":
		k.number = uint64(s.WaitingBytes)
	case "last_seen":
		k.number = uint64(m.LastSeen(s))
		if s.Connected {
			k.number = math.MaxUint64
		}
	}
	return k
}

func (c *Cluster) describeSession(m *replica.Machine, k key) *Session {
	s, ok := m.ViewSession(k.client)
	if !ok {
		return nil
	}

	client := c.describeStored(m, &s)
	return &Session{
		ClientID:      s.ClientID,
		Username:      s.User,
		Connected:     s.Connected,
		LastSeen:      client.DisconnectedAt,
		ExpiresAt:     client.ExpiresAt,
		Subscriptions: s.Subscriptions,
		Messages:      s.Unfinished,
		Bytes:         s.WaitingBytes,
		HistoryFrom:   s.HistoryFrom,
		Lost:          c.cfg.Broker.Losses().Session(s.ClientID),
	}
}

// Cutoff returns the latest cutoff for EachDisconnected that meets the filter now.
func (c *Cluster) Cutoff(f *SessionFilter) (cutoff time.Time, _ error) {
	err := c.withState(func(m *replica.Machine) { cutoff = time.Unix(0, c.cutoff(m, f)).UTC() })
	return cutoff, err
}

// EachDisconnected calls use for the sessions that meet the filter and have had no connection since
// the cutoff, a steady time, until it returns false. The function runs on the apply goroutine.
func (c *Cluster) EachDisconnected(
	ctx context.Context, f *SessionFilter, cutoff time.Time, use func(replica.SessionView) bool,
) error {
	latest := int64(cutoff.Sub(time.Unix(0, 0))) // unlike UnixNano, this cannot overflow

	return c.walk(ctx, func(m *replica.Machine, goOn func() bool) {
		matches := f.matcher(m, latest)

		var s replica.SessionView // as in scanSessions
		for s = range m.ViewSessions() {
			selected := !s.Connected && m.LastSeen(&s) <= latest && matches(&s)
			if selected && !use(s) || !goOn() {
				return
			}
		}
	}, nil)
}
