package layers

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// replicaLayers has the packages below internal/replica. Each may import only those of earlier
// layers, where "." is the state machine itself.
var replicaLayers = []string{
	"leaf loss lthash",
	"limit", "command", "effect", "record", "step", "account",
	"parttest",
	"admission bans bridges claims corrections keyvalue marks once timers",
	".",
	"timely",
}

const replicaPath = "internal/replica"

// replicaLayer returns the layer of a package, or -1.
func replicaLayer(name string) int {
	short, below := strings.CutPrefix(name+"/", replicaPath+"/")
	return slices.IndexFunc(replicaLayers, func(layer string) bool {
		return below && slices.Contains(strings.Fields(layer), path.Clean(short))
	})
}

func TestThePartsOfTheStateMachineImportOnlyEarlierLayers(t *testing.T) {
	for name, imported := range imports(t) {
		if !strings.HasPrefix(name+"/", replicaPath+"/") {
			continue
		}

		own := replicaLayer(name)
		if own < 0 {
			t.Errorf("%s is in no layer: add it here and to %s/doc.go", name, replicaPath)
			continue
		}
		for _, other := range imported {
			if replicaLayer(other) >= own {
				t.Errorf("%s may not import %s", name, other)
			}
		}
	}
}
