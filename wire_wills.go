package foxmq

import (
	"context"
	"encoding/json"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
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

// Remember implements broker.RuleFiles. It reads the file only once, since a save may still be due.
func (f ruleFiles) Remember(checksum uint32) (former []uint32) {
	path := filepath.Join(f.id.DataDir, formerRulesFile)
	if f.ruleSums == nil {
		if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &f.ruleSums) != nil {
			f.ruleSums = nil
		}
	}

	former = slices.Clone(f.ruleSums)
	if last := len(former) - 1; last >= 0 && former[last] == checksum {
		return former[:last]
	}

	former = slices.DeleteFunc(former, func(c uint32) bool { return c == checksum })
	former = former[max(0, len(former)-broker.MaxFormerFiles):]

	f.ruleSums = append(slices.Clone(former), checksum)
	data, err := json.Marshal(f.ruleSums)
	if err == nil {
		err = f.saves.Write(files.File{Path: path, Data: data, Mode: 0o600})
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
func (f ruleFiles) Present(ctx context.Context) (nodes map[int]bool, standsIn bool) {
	if f.id.Follower {
		return nil, false
	}
	nodes = f.linkedNodes()

	members := f.members.Numbers()
	unlinked := slices.DeleteFunc(slices.Concat(members, f.node.Living()), func(n int) bool {
		return nodes[n] || n == f.members.Self()
	})
	if len(unlinked) == 0 {
		return nodes, true
	}

	// A node may be reached only by others. More of them must say so than may lie.
	peers := slices.DeleteFunc(slices.Clone(members), func(n int) bool { return !nodes[n] })
	answers, _ := f.askLinks.Each(ctx, peers, func(int) *nodeList { return &nodeList{Nodes: unlinked} })
	for _, n := range unlinked {
		reaches := func(a rpc.Answer[nodeList]) bool { return slices.Contains(a.Value.Nodes, n) }
		if container.Count(answers, reaches) > event.Members(len(members)).Faulty() {
			nodes[n] = true
		}
	}
	return nodes, true
}

// linkedNodes returns the members and followers that are connected to this member.
func (i *instance) linkedNodes() map[int]bool {
	nodes := map[int]bool{}
	for _, link := range i.memberLinks() {
		nodes[link.Member] = true
	}
	for _, follower := range i.node.ConnectedFollowers() {
		nodes[follower.Number] = true
	}
	return nodes
}

type nodeList struct {
	Nodes []int `json:"nodes"`
}

// defineLinksQuestion lets a member ask another which of some nodes are connected to it.
func (i *instance) defineLinksQuestion() *rpc.Question[nodeList, nodeList] {
	const longestAnswer = 64 << 10

	return rpc.DefineUrgent(i.members, "links", func(_ context.Context, asked *nodeList) (nodeList, error) {
		linked := i.linkedNodes()
		return nodeList{Nodes: slices.DeleteFunc(asked.Nodes, func(n int) bool { return !linked[n] })}, nil
	}).AtMost(longestAnswer)
}
