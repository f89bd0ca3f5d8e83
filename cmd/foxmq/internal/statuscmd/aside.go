package statuscmd

import (
	"fmt"
	"io"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/store"
)

// writeAside writes a line for each directory in which a node has old data.
func writeAside(w io.Writer, node int, dirs []store.AsideDir) {
	for _, dir := range dirs {
		fmt.Fprintf(w,
			"node %d: old data that was set aside takes %s of its disk; remove it when nobody needs it: %s\n",
			node, output.Size(dir.Bytes), output.Printable(dir.Path))
	}
}
