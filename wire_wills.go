package foxmq

import (
	"hash/crc32"
	"slices"

	"github.com/foxmq/foxmq/internal/users"
)

// ruleFiles lets the broker judge wills by permissions.toml and Mosquitto's ACL files.
type ruleFiles struct{ *instance }

// Checksum implements broker.RuleFiles.
func (f ruleFiles) Checksum() uint32 {
	sum := crc32.ChecksumIEEE(f.users.PermissionsText())
	return crc32.Update(sum, crc32.IEEETable, f.sources.MosquittoRights())
}

// Rules implements broker.RuleFiles.
func (f ruleFiles) Rules(source, user, client string) *users.Rules {
	if source == "" {
		return f.users.Live(user)
	}
	return f.sources.MosquittoRules(source, user, client)
}

// Users implements broker.RuleFiles.
func (f ruleFiles) Users() []string {
	return slices.Concat(f.users.Files().Users, f.sources.MosquittoUsers())
}

// Present implements broker.RuleFiles.
func (f ruleFiles) Present() (nodes map[int]bool, standsIn bool) {
	if f.id.Follower {
		return nil, false
	}

	nodes = map[int]bool{}
	for _, link := range f.memberLinks() {
		nodes[link.Member] = true
	}
	for _, follower := range f.node.ConnectedFollowers() {
		nodes[follower.Number] = true
	}
	return nodes, true
}
