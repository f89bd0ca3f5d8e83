package inspect

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/users"
)

// Client is a connected client, or the session of a disconnected client.
type Client struct {
	ClientID       string    `json:"clientid"`
	Node           int       `json:"node" jsonschema:"the node that the client is connected to, or was last connected to"`
	Connected      bool      `json:"connected"`
	Persistent     bool      `json:"is_persistent" jsonschema:"its session belongs to the cluster, and can outlive the connection"`
	ExpiryInterval uint32    `json:"expiry_interval" jsonschema:"seconds that the session outlives the connection"`
	DisconnectedAt time.Time `json:"disconnected_at,omitzero" jsonschema:"when the client disconnected, if that is known"`
	ExpiresAt      time.Time `json:"expires_at,omitzero" jsonschema:"when the session will expire"`
	Subscriptions  int       `json:"subscriptions_cnt"`
	Queued         int       `json:"mqueue_len" jsonschema:"messages that wait to be sent"`

	// The rest is zero unless the client is connected and its node has answered.
	ConnectedAt   time.Time `json:"connected_at,omitzero" jsonschema:"absent if the client is disconnected or its node did not answer; the fields that follow are then zero too, except for username if the node was not asked"`
	Username      string    `json:"username" jsonschema:"empty for an anonymous client"`
	IPAddress     string    `json:"ip_address"`
	Port          uint16    `json:"port"`
	Listener      string    `json:"listener,omitzero" jsonschema:"absent for embedded clients, and on earlier releases"`
	ProtoVer      int       `json:"proto_ver" jsonschema:"3 for MQTT 3.1, 4 for 3.1.1, or 5"`
	KeepAlive     uint16    `json:"keepalive" jsonschema:"seconds"`
	CleanStart    bool      `json:"clean_start"`
	Bridge        bool      `json:"is_bridge"`
	InFlight      int       `json:"inflight_cnt" jsonschema:"messages that the client has not acknowledged"`
	Dropped       uint64    `json:"mqueue_dropped" jsonschema:"QoS 0 messages that were dropped because the client's queue was full"`
	Received      uint64    `json:"recv_msg" jsonschema:"messages received from the client"`
	Sent          uint64    `json:"send_msg" jsonschema:"messages sent to the client"`
	BytesReceived uint64    `json:"recv_oct" jsonschema:"bytes received from the client"`
	BytesSent     uint64    `json:"send_oct" jsonschema:"bytes sent to the client"`
	ReceiveRate   float64   `json:"recv_rate" jsonschema:"messages a second received from the client, over the last 4 to 9 s"`
	SendRate      float64   `json:"send_rate" jsonschema:"messages a second sent to the client"`
}

// ClientQuery filters and sorts clients.
type ClientQuery struct {
	Node         *int    `query:"node" to:"65535"`
	ClientID     *string `query:"clientid"`
	LikeClientID string  `query:"like_clientid" jsonschema:"a part of the client id"`
	ConnState    string  `query:"conn_state" of:"connected,disconnected"`
	ConnectionQuery
	Sort string `query:"sort" default:"clientid" of:"clientid,username,node,connected_at,subscriptions_cnt,mqueue_len,inflight_cnt,mqueue_dropped,recv_msg,send_msg,recv_rate,send_rate"`
	Paging
}

// ConnectionQuery filters by properties of the connection, which only the client's own node knows.
type ConnectionQuery struct {
	Username     *string    `query:"username"`
	LikeUsername string     `query:"like_username" jsonschema:"a part of the user name"`
	IPAddress    string     `query:"ip_address" jsonschema:"an address, or a prefix such as 192.0.2.0/24"`
	CleanStart   *bool      `query:"clean_start"`
	ProtoVer     *int       `query:"proto_ver" from:"3" to:"5"`
	Since        *time.Time `query:"gte_connected_at"`
	Until        *time.Time `query:"lte_connected_at"`
}

// Check validates the query.
func (q ClientQuery) Check() error {
	if q.IPAddress != "" && !trace.Network(q.IPAddress).IsValid() {
		return errors.New("ip_address: want an address, or a prefix such as 192.0.2.0/24")
	}
	return q.check()
}

func (q *ClientQuery) matches(id string, node int, connected bool) bool {
	return matchesOptional(q.Node, node) && matchesOptional(q.ClientID, id) &&
		strings.Contains(id, q.LikeClientID) && !strings.HasPrefix(id, OwnClients) &&
		(q.ConnState == "" || connected == (q.ConnState == "connected"))
}

func (q *ConnectionQuery) matchesConnection(v broker.View, network netip.Prefix) bool {
	return q.matchesUser(v.User()) &&
		(q.IPAddress == "" || network.Contains(v.Address())) &&
		matchesOptional(q.CleanStart, v.CleanStart()) && matchesOptional(q.ProtoVer, int(v.Version())) &&
		(q.Since == nil || !v.Since().Before(*q.Since)) && (q.Until == nil || !v.Since().After(*q.Until))
}

func (q *ConnectionQuery) matchesUser(name string) bool {
	if q.Username != nil && !users.Same(*q.Username, name) {
		return false
	}

	// A part that ends between a letter and its accent is no part of the normal form.
	return strings.Contains(name, q.LikeUsername) || strings.Contains(users.Normal(name), users.Normal(q.LikeUsername))
}

// Clients returns a page of the cluster's clients.
func (c *Cluster) Clients(ctx context.Context, q *ClientQuery) (List[Client], error) {
	return c.clients.list(ctx, q, focus{q.Node, q.ClientID})
}

// connectedClients returns the functions that list the clients connected to this node (see source
// in list.go).
func (c *Cluster) connectedClients() source[ClientQuery, Client] {
	return source[ClientQuery, Client]{
		scan: func(m *replica.Machine, q *ClientQuery, goOn func() bool, found func(key)) {
			self := c.cfg.Members.Self()
			network := trace.Network(q.IPAddress)
			all := q.ConnectionQuery == ConnectionQuery{}
			for v := range c.cfg.Broker.Views() {
				if q.matches(v.ID(), self, true) && (all || q.matchesConnection(v, network)) {
					found(connectedKey(m, v, self, q.Sort))
				}
				if !goOn() {
					return
				}
			}
		},
		row: func(m *replica.Machine, k key) *Client {
			if v, ok := c.cfg.Broker.View(k.client); ok {
				return c.describeConnected(m, v)
			}
			return nil
		},
	}
}

// storedClients returns the functions that list the sessions in the replicated state. They skip the
// clients that are connected to one of the nodes in answered, since those nodes have listed their
// clients themselves.
func (c *Cluster) storedClients(answered []int) source[ClientQuery, Client] {
	return source[ClientQuery, Client]{
		scan: func(m *replica.Machine, q *ClientQuery, goOn func() bool, found func(key)) {
			unlisted := m.Disconnected() + m.Counts().Connections
			for _, node := range answered {
				unlisted -= m.Connections(node)
			}

			// Of a connection, the state knows only the user.
			byUser := ConnectionQuery{Username: q.Username, LikeUsername: q.LikeUsername}
			if unlisted == 0 || q.ConnectionQuery != byUser {
				return
			}

			for s := range m.ViewSessions() {
				listed := s.Connected && slices.Contains(answered, s.Node)
				fitsUser := byUser == ConnectionQuery{} || c.standsIn(&s) && q.matchesUser(s.User)
				if !listed && fitsUser && q.matches(s.ClientID, s.Node, s.Connected) {
					found(c.storedKey(&s, q.Sort))
				}
				if !goOn() {
					return
				}
			}
		},
		row: func(m *replica.Machine, k key) *Client {
			if s, ok := m.ViewSession(k.client); ok {
				return c.describeStored(m, &s)
			}
			return nil
		},
	}
}

// connectedKey returns a client's sort key. It reads only the field to sort by, since computing
// keys is most of the cost of a listing.
func connectedKey(m *replica.Machine, v broker.View, node int, sort string) key {
	k := key{client: v.ID()}
	switch sort {
	case "username":
		k.text = v.User()
	case "node":
		k.number = uint64(node)
	case "connected_at":
		k.number = uint64(v.Since().UnixNano())
	case "subscriptions_cnt":
		s, _ := m.ViewSession(v.ID())
		k.number = uint64(s.Subscriptions + v.SubscriptionCount())
	case "mqueue_len":
		queued, _ := v.Load()
		k.number = uint64(queued)
	case "inflight_cnt":
		_, inFlight := v.Load()
		k.number = uint64(inFlight)
	case "mqueue_dropped":
		k.number = v.Dropped()
	case "recv_msg":
		k.number = v.Received().Messages
	case "send_msg":
		k.number = v.Sent().Messages
	case "recv_rate":
		k.number = math.Float64bits(v.Received().Rate)
	case "send_rate":
		k.number = math.Float64bits(v.Sent().Rate)
	}
	return k
}

func (c *Cluster) storedKey(s *replica.SessionView, sort string) key {
	k := key{client: s.ClientID}
	switch sort {
	case "username":
		if c.standsIn(s) {
			k.text = s.User
		}
	case "node":
		k.number = uint64(s.Node)
	case "subscriptions_cnt":
		k.number = uint64(s.Subscriptions)
	case "mqueue_len":
		k.number = uint64(s.Unfinished)
	}
	return k
}

func (c *Cluster) describeStored(m *replica.Machine, s *replica.SessionView) *Client {
	row := &Client{
		ClientID: s.ClientID, Node: s.Node, Connected: s.Connected, Persistent: s.Persistent, ExpiryInterval: s.Expiry,
		Subscriptions: s.Subscriptions, Queued: s.Unfinished,
	}
	if c.standsIn(s) {
		row.Username = s.User
	}
	if s.Ends != 0 {
		row.ExpiresAt = c.cfg.State.SystemTime(s.Ends)
	}
	if seen := m.LastSeen(s); seen != 0 {
		row.DisconnectedAt = c.cfg.State.SystemTime(seen - m.Gaps()) // SystemTime adds them
	}
	return row
}

func (c *Cluster) describeConnected(m *replica.Machine, v broker.View) *Client {
	s, _ := m.ViewSession(v.ID()) // zero if the client was admitted without a quorum
	in, out := v.Received(), v.Sent()
	row := &Client{
		ClientID:       v.ID(),
		Node:           c.cfg.Members.Self(),
		Connected:      true,
		Persistent:     s.Persistent,
		ExpiryInterval: s.Expiry,
		Subscriptions:  s.Subscriptions + v.SubscriptionCount(),
		ConnectedAt:    v.Since(),
		Username:       v.User(),
		Listener:       v.Listener(),
		ProtoVer:       int(v.Version()),
		KeepAlive:      v.KeepAlive(),
		CleanStart:     v.CleanStart(),
		Bridge:         v.Bridge(),
		Dropped:        v.Dropped(),
		Received:       in.Messages,
		BytesReceived:  in.Bytes,
		ReceiveRate:    round(in.Rate),
		Sent:           out.Messages,
		BytesSent:      out.Bytes,
		SendRate:       round(out.Rate),
	}
	row.Queued, row.InFlight = v.Load()
	if v.Address().IsValid() {
		row.IPAddress, row.Port = v.Address().String(), v.Port()
	}
	return row
}

// round keeps two decimals.
func round(x float64) float64 { return math.Round(100*x) / 100 }
