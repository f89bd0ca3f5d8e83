package command

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// TakeBacklog moves deliveries of a keyed group from its disconnected members to the connection, in
// the given order, as far as its session has room. Deliveries that are gone, or whose keys belong to
// another connected member, are left out. The outcome is Unknown unless the session is an active
// member of the group. It exists from level.KeyedBacklogs on.
//
// From level.Yields on, it may name a group that takes turns, and no deliveries. The oldest ones then
// go to all connected members.
type TakeBacklog struct {
	Connection uint64
	Filter     string // $share/group/filter, for which the node has checked the permissions
	Deliveries []HeldDelivery
}

// HeldDelivery names a delivery that waits for a member of a group.
type HeldDelivery struct {
	Member uint64 // the index at which the member has joined
	Number uint64 // the Delivery.Number in its session
}

// MaxTaken is the maximum length of TakeBacklog.Deliveries.
const MaxTaken = 1024

const kindTakeBacklog = 86

var takeBacklogRow = register(row{
	kinds:    kinds{kindTakeBacklog: read((*Decoder).takeBacklog)},
	price:    parsed,
	trust:    ForScopes,
	follower: yes,
	deadline: no,
})

func (*TakeBacklog) row() *row { return takeBacklogRow }

// ConnectionNumber implements OfConnection.
func (c *TakeBacklog) ConnectionNumber() uint64 { return c.Connection }

// Append implements Command.
func (c *TakeBacklog) Append(dst []byte) []byte {
	dst = appendHead(dst, kindTakeBacklog, c.Connection)
	dst = codec.AppendString(dst, c.Filter)
	dst = codec.AppendNumbers(dst, uint64(len(c.Deliveries)))
	for _, held := range c.Deliveries {
		dst = codec.AppendNumbers(dst, held.Member, held.Number)
	}
	return dst
}

func (d *Decoder) takeBacklog() *TakeBacklog {
	d.Require(level.KeyedBacklogs)

	connection := d.Connection()
	filter, shared := d.filter()
	d.Check(shared, "the filter is not that of a shared subscription")
	c := &TakeBacklog{Connection: connection, Filter: filter}

	count := d.Count(MaxTaken)
	d.Check(count > 0 || d.Level >= level.Yields, "empty list of deliveries")
	for len(c.Deliveries) < count && d.Err == nil {
		c.Deliveries = append(c.Deliveries, HeldDelivery{
			Member: d.Uvarint(),
			Number: d.Uvarint(),
		})
	}
	return c
}
