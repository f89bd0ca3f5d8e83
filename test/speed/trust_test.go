package speed

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/util/files"
)

// TestTrust is make bench OF=trust.
func TestTrust(t *testing.T) {
	needFigures(t)
	limitGenerator(t)
	lan := newLAN(t)
	targets := []target{lan.foxmq("four", "four nodes", 4), withScopes(lan.foxmq("scopes", "… ten scopes", 4))}
	targets = append(targets, lan.others("four", 4)...)

	trials := []trial{{name: "pairs", link: near, run: nearLoad(pairs), rows: []row{
		{"10 → 10, QoS 1, 256 B", rate, []goal{{"scopes", atLeast, 0.97, "four"}}},
		{"… CPU per 100,000", cost, nil},
	}}}
	setup := fmt.Sprintf("medians of %d × %v; 0.25 ms between the nodes", *rounds, *duration)
	report(setup, compare(t, trials, targets))
}

// withScopes puts a trust.toml in force in a cluster on a lan.
func withScopes(plain target) target {
	return target{plain.name, plain.title, plain.storage, func(t *testing.T, between link) broker {
		b := plain.start(t, between)

		var list admin.MemberList
		_, body := b.nodes[0].Request(lanToken, http.MethodGet, "/v1/members", nil)
		check(t, json.Unmarshal(body, &list))

		path := filepath.Join(b.dir, config.TrustFile)
		check(t, files.Write(files.File{Path: path, Data: []byte(tenScopes(list)), Mode: 0o600}))

		for _, node := range b.nodes {
			node.Await("trust.toml to be agreed", func() bool {
				var r admin.Trust
				_, body := node.Request(lanToken, http.MethodGet, "/v1/trust", nil)
				return json.Unmarshal(body, &r) == nil && r.State == trustvote.Agreed
			})
		}
		return b
	}}
}

// tenScopes returns a trust.toml in which the load matches the last topic of the last scope.
func tenScopes(list admin.MemberList) string {
	var text strings.Builder
	text.WriteString("administrators = []\n[nodes]\n")
	for _, m := range list.Members {
		fmt.Fprintf(&text, "node-%d = %q\n", m.Node, m.Fingerprint)
	}

	const scope = `[[scope]]
users = [%q]
nodes = ["node-*"]
publish = ["swarm/state/+", "swarm/alarm/#", "foxmq-bench/#"]
`
	for i := range 9 {
		fmt.Fprintf(&text, scope, fmt.Sprintf("team-%d-*", i))
	}
	fmt.Fprintf(&text, scope, "")
	return text.String()
}
