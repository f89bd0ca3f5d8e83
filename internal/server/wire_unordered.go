package server

import (
	"context"

	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/unordered"
)

// newMesh returns this node's part in carrying unordered messages. The node must exist.
func (i *Instance) newMesh() *unordered.Mesh {
	mesh := unordered.New(unordered.Config{
		Self:    i.id.Self,
		Key:     i.id.Key,
		Domain:  i.id.Founding.Domain(),
		Cluster: i.node,

		// Broker and transport are created later.
		Deliver:       func(origin int, batch []unordered.Message) { i.broker.DeliverUnordered(origin, batch) },
		AllowBypasses: func(wanted bool) { i.gossip.AllowBypasses(wanted) },
	})
	mesh.LimitBytes(i.unorderedBytes())
	return mesh
}

// serveBypass lets the mesh use a link to another node.
func (i *Instance) serveBypass(ctx context.Context, b *gossip.Bypass) error {
	return i.mesh.Serve(ctx, b.Peer().Number, b)
}
