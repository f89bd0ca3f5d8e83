package foxmq

import (
	"encoding/json"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
)

// formerRulesFile is in the data directory. It lists checksums of the files, the latest last.
const formerRulesFile = "former-rules.json"

// ruleFiles lets the broker judge wills by permissions.toml and Mosquitto's ACL files.
type ruleFiles struct{ *instance }

// Checksum implements broker.RuleFiles.
func (f ruleFiles) Checksum() uint32 {
	sum := crc32.ChecksumIEEE(f.users.PermissionsText())
	return crc32.Update(sum, crc32.IEEETable, f.sources.MosquittoRights())
}

// Remember implements broker.RuleFiles.
func (f ruleFiles) Remember(checksum uint32) (former []uint32) {
	path := filepath.Join(f.id.DataDir, formerRulesFile)
	if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &former) != nil {
		former = nil
	}
	if last := len(former) - 1; last >= 0 && former[last] == checksum {
		return former[:last]
	}

	former = slices.DeleteFunc(former, func(c uint32) bool { return c == checksum })
	former = former[max(0, len(former)-broker.MaxFormerFiles):]

	data, err := json.Marshal(append(former, checksum))
	if err == nil {
		err = files.Write(files.File{Path: path, Data: data, Mode: 0o600})
	}
	if err != nil {
		f.log.Warn("checksums of permissions cannot be saved; a restart may leave denied wills", zap.Error(err))
	}
	return former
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

	// A member may be reached only through others. Followers count as living until their wills are due.
	members := f.node.Node().List()
	for _, number := range f.node.Living() {
		if members.Slot(number) >= 0 {
			nodes[number] = true
		}
	}

	for _, follower := range f.node.ConnectedFollowers() {
		nodes[follower.Number] = true
	}
	return nodes, true
}
