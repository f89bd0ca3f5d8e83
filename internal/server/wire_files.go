package server

import (
	"slices"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/util/files"
)

// configured returns the files and certificates with which this node runs. It leaves out the address
// book, which the node writes itself.
func (i *Instance) configured() admin.Configured {
	// The readings come first: a part records one only after it has put the content in force.
	readings := slices.Concat(i.users.Readings(), i.sources.Readings(), i.server.asked.Readings(),
		i.server.expiry.Readings(), i.listeners.Readings(), i.voter.Readings(), i.tokens.Readings())
	for _, refused := range i.bridges.RefusedFiles() {
		r := files.Look(refused.File)
		r.Refusal = refused.Cause
		readings = append(readings, r)
	}

	return admin.Configured{
		Dir:          i.config.Dir,
		DataDir:      i.id.DataDir,
		Token:        i.tokens.OwnToken(),
		Readings:     readings,
		Certificates: i.listeners.Leaves(),
		Unapplied:    i.sources.Unapplied(),
	}
}
