package spec

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/util/files"
)

// serversFile lies among a node's secrets. If it exists, the node's bridges connect only to the servers that it lists.
const serversFile = "allowed-servers"

// Owner is what a side reaches of the node that runs its bridge.
type Owner interface {
	connector.Note
	Tell(subject string, cause error)
	Lost(subject string, count uint64)
}

// Load reads this node's secrets from dir, and fails if the node cannot or may not run the bridge. Only dialling needs cluster and owner.
func (p *Plan) Load(cluster, dir string, owner Owner) (connector.Dial, error) {
	if err := p.checkServers(filepath.Join(dir, serversFile)); err != nil {
		return nil, err
	}
	b := p.bridge()
	if b.Cluster, b.Dir = cluster, dir; owner != nil {
		b.Note, b.Troubles, b.Losses = owner, owner.Tell, owner.Lost
	}
	dial, err := p.Side.Load(b)
	if err != nil {
		return nil, fmt.Errorf("%s.%w", p.Kind, err)
	}
	return dial, nil
}

func (p *Plan) checkServers(file string) error {
	text, err := files.ReadText(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var allowed []string
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		allowed = append(allowed, strings.TrimSpace(line))
	}
	for _, server := range p.Traits.Servers {
		if !slices.Contains(allowed, server) { // the error does not name it: a URL may have a token in it
			return fmt.Errorf("%s lacks a server of the bridge; add it as it is written in %s", file, File)
		}
	}
	return nil
}
