package login

import (
	"encoding/json"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/wills"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
)

// formerRulesFile is in the data directory. It is a JSON list of the checksums that the rule files have
// had, the latest last. Its format is released.
const formerRulesFile = "former-rules.json"

// ruleFiles implements wills.RuleFiles with permissions.toml and Mosquitto's ACL files.
type ruleFiles struct {
	logins    *Logins
	node      Node
	askLinks  *rpc.Question[nodeList, nodeList]
	checksums []uint32 // the content of formerRulesFile; nil until Remember has read or written it
}

// RuleFiles returns the files by which the broker judges stored wills. It returns nil before Connect.
func (l *Logins) RuleFiles() wills.RuleFiles { return l.ruleFiles }

// Checksum returns a checksum of the rule files, which is equal on nodes that have the same files.
func (f *ruleFiles) Checksum() uint32 {
	sum := crc32.ChecksumIEEE(f.logins.Local.PermissionsText())
	return crc32.Update(sum, crc32.IEEETable, f.logins.Sources.MosquittoRights())
}

// Remember adds a checksum to formerRulesFile, and returns the other checksums there. It reads the file
// only once, since a failed save may still wait for its retry.
func (f *ruleFiles) Remember(checksum uint32) (former []uint32) {
	path := filepath.Join(f.node.DataDir, formerRulesFile)
	if f.checksums == nil {
		if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &f.checksums) != nil {
			f.checksums = nil
		}
	}

	former = slices.Clone(f.checksums)
	if last := len(former) - 1; last >= 0 && former[last] == checksum {
		return former[:last]
	}

	former = slices.DeleteFunc(former, func(c uint32) bool { return c == checksum })
	former = former[max(0, len(former)-wills.MaxFormerFiles):]

	f.checksums = append(slices.Clone(former), checksum)
	data, err := json.Marshal(f.checksums)
	if err == nil {
		err = f.node.Saves.Write(files.File{Path: path, Data: data, Mode: 0o600})
	}
	if err != nil {
		log := f.logins.config.Log
		log.Warn("checksums of permissions cannot be saved; a restart may leave denied wills", zap.Error(err))
	}
	return former
}

// Rules returns a client's rules in a source's ACL file, or for the source "" in permissions.toml.
func (f *ruleFiles) Rules(source, user, client string) *users.Rules {
	if source == "" {
		return f.logins.Local.Live(user)
	}
	return f.logins.Sources.MosquittoRules(source, user, client)
}

// Users returns the names in users.toml and in Mosquitto's password files.
func (f *ruleFiles) Users() []string {
	return slices.Concat(f.logins.Local.Files().Users, f.logins.Sources.MosquittoUsers())
}
