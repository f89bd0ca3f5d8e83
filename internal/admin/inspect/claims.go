package inspect

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/claims"
)

// ClaimQuery selects a page of claims.
type ClaimQuery struct {
	Prefix string `query:"prefix" jsonschema:"only names that begin with this"`
	Scrolling
}

// Claim is a name that is held, or is vacant until the lease of its last holder has passed.
type Claim struct {
	Name        string    `json:"name"`
	Holder      string    `json:"holder,omitzero" jsonschema:"the holder's client id; absent while the name is vacant"`
	User        string    `json:"user,omitzero"`
	Node        int       `json:"node" jsonschema:"the holder's node; -1 while the name is vacant"`
	Token       uint64    `json:"token,omitzero"`
	Since       time.Time `json:"since,omitzero"`
	Lease       float64   `json:"lease,omitzero" jsonschema:"seconds"`
	VacantUntil time.Time `json:"vacant_until,omitzero" jsonschema:"when the next in line gets the name"`
	Waiting     int       `json:"waiting" jsonschema:"connections in line"`
}

// ClaimList is a page of claims.
type ClaimList struct {
	Claims []Claim `json:"claims" jsonschema:"by name"`
	Cursor string  `json:"cursor,omitzero" jsonschema:"asks for the next page, if there is one"`
	Total  int     `json:"total" jsonschema:"all names that are held or vacant"`
}

// Claims returns a page of claims.
func (c *Cluster) Claims(ctx context.Context, q *ClaimQuery) (ClaimList, error) {
	list := ClaimList{Claims: []Claim{}}
	err := c.walk(ctx, func(m *replica.Machine, goOn func() bool) {
		counts := m.Counts()
		list.Total = counts.ClaimsHeld + counts.ClaimsVacant
		for from, bytes := q.Cursor, 0; goOn(); {
			v, ok := m.ClaimFrom(q.Prefix, from)
			if !ok {
				return
			}
			if len(list.Claims) == q.Limit || bytes > maxPageBytes {
				list.Cursor = v.Name
				return
			}
			list.Claims = append(list.Claims, c.showClaim(&v, m.Gaps()))
			from, bytes = v.Name+"\x00", bytes+len(v.Name)+len(v.ClientID)+len(v.User)
		}
	}, nil)
	return list, err
}

// showClaim subtracts the gaps from the steady times of v, because SystemTime adds them.
func (c *Cluster) showClaim(v *claims.View, gaps int64) Claim {
	if v.Token == 0 {
		return Claim{
			Name:        v.Name,
			Node:        -1,
			VacantUntil: c.cfg.State.SystemTime(v.VacantUntil - gaps),
			Waiting:     v.Waiting,
		}
	}
	return Claim{
		Name: v.Name, Holder: v.ClientID, User: v.User, Node: v.Node, Token: v.Token,
		Since: c.cfg.State.SystemTime(v.Since - gaps), Lease: v.Lease.Seconds(), Waiting: v.Waiting,
	}
}
