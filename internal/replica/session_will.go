package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
)

// The state machine knows no permissions. Nodes judge wills, and drop those that new rules deny.

// WillCheck marks a will that its user's rules must keep permitting. Rules apply to the will as the
// client sent it, which a hook may have changed since.
type WillCheck struct {
	Topic string // "" if it is unchanged

	// Other forms of Connect.User, which may be an alias or another spelling; "" if they are the same.
	SentUser   string // as the client sent it, which rules fill in for %u
	NormalUser string // as the cluster stores the user

	// These count only with ByFile.
	Source string // the source whose ACL file applies; "" for permissions.toml
	Files  uint32 // a checksum of the files that have permitted the will
	Hidden bool   // the state has only an alias of the user

	Retain     bool
	ByFile     bool // a file of its node applies, unless the cluster's rules do
	NotCluster bool // the rules of a cluster user never apply
}

// The flags of a WillCheck's encoding.
const (
	willCheckTopic = 1 << iota
	willCheckRetain
	willCheckSentUser
	willCheckNormalUser
	willCheckByFile
	willCheckNotCluster
	willCheckEnd
)

// The flags of the part that follows with willCheckByFile.
const (
	willFileSource = 1 << iota
	willFileHidden
	willFileEnd
)

func (c *WillCheck) size() int {
	if c == nil {
		return 0
	}
	return len(c.Topic) + len(c.SentUser) + len(c.NormalUser) + len(c.Source)
}

func (c *WillCheck) append(dst []byte) []byte {
	if c == nil {
		return dst
	}

	flags := bit(c.Topic != "", willCheckTopic) |
		bit(c.Retain, willCheckRetain) |
		bit(c.SentUser != "", willCheckSentUser) |
		bit(c.NormalUser != "", willCheckNormalUser) |
		bit(c.ByFile, willCheckByFile) |
		bit(c.NotCluster, willCheckNotCluster)

	dst = append(dst, flags)
	for _, text := range []string{c.Topic, c.SentUser, c.NormalUser} {
		if text != "" {
			dst = appendString(dst, text)
		}
	}
	if !c.ByFile {
		return dst
	}

	dst = append(dst, bit(c.Source != "", willFileSource)|bit(c.Hidden, willFileHidden))
	if c.Source != "" {
		dst = appendString(dst, c.Source)
	}
	return appendNumbers(dst, uint64(c.Files))
}

func (d *decoder) willCheck() *WillCheck {
	d.require(level.DeniedWills)

	flags := d.flags(willCheckEnd)
	c := &WillCheck{
		Retain:     flags&willCheckRetain != 0,
		ByFile:     flags&willCheckByFile != 0,
		NotCluster: flags&willCheckNotCluster != 0,
	}
	if flags&willCheckTopic != 0 {
		c.Topic = d.topic()
	}
	c.SentUser = d.user(flags&willCheckSentUser != 0)
	c.NormalUser = d.user(flags&willCheckNormalUser != 0)

	if c.ByFile {
		flags = d.flags(willFileEnd)
		c.Hidden = flags&willFileHidden != 0
		c.Source = d.user(flags&willFileSource != 0)
		c.Files = d.uint32()
	}
	return c
}

// DropWill discards a session's will. The outcome is Unknown if there is none, or if the client has
// connected again after Index. It is Refused if a follower names another node's connection.
type DropWill struct {
	ClientID string
	Index    uint64 // an index at which the session had this will

	// If Visitor is not 0, the will is that of the visitor with this connection on Node.
	Visitor uint64
	Node    uint32
}

// Append implements Command.
func (c *DropWill) Append(dst []byte) []byte {
	dst = append(dst, kindDropWill)
	dst = appendString(dst, c.ClientID)
	return appendNumbers(dst, c.Index, c.Visitor, uint64(c.Node))
}

func (d *decoder) dropWill() *DropWill {
	d.require(level.DeniedWills)

	return &DropWill{
		ClientID: string(d.clientID()),
		Index:    d.Uvarint(),
		Visitor:  d.Uvarint(),
		Node:     d.uint32(),
	}
}

// willHolder returns the session that a DropWill names, or nil. That may be the one of a visitor.
func (m *Machine) willHolder(c *DropWill) *session {
	if c.Visitor == 0 {
		return m.sessions.byClient[c.ClientID]
	}
	if v := m.visitorOf(c); v != nil && v.as.client == c.ClientID {
		return &v.as
	}
	return nil
}

func (m *Machine) visitorOf(c *DropWill) *visitor {
	if c.Node > math.MaxInt32 { // it would not fit an int everywhere
		return nil
	}
	return m.node(int(c.Node)).visitors[c.Visitor]
}

func (c *DropWill) apply(m *Machine, res *Result) Outcome {
	s := m.willHolder(c)
	if s == nil || s.will == nil || s.connectedAt > c.Index {
		return Unknown
	}
	if follower.Is(res.Node) && s.conn.Node != res.Node {
		return Refused
	}
	m.meter.count(1, recordPrice)

	if c.Visitor != 0 {
		m.clearWill(s)
		m.changes.touch(m.visitorOf(c))
		return Applied
	}

	m.clearWill(s)
	s.willAt.stop()
	m.changes.touch(s)
	if s.connected {
		res.effect(WillDropped, s)
	}
	return Applied
}

// setWill gives the session the will of a CONNECT, or none if that has none.
func (m *Machine) setWill(s *session, c *Connect) {
	had := s.cost()
	s.will = c.Will
	s.willInstructions = c.WillInstructions
	s.checked.unlink()
	s.checked = newCheckedWill(s, c.WillCheck)
	s.checked.link(m)
	m.chargeWill(s, s.cost()-had)
}

func (m *Machine) clearWill(s *session) { m.setWill(s, &Connect{}) }
