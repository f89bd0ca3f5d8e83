package main

import (
	"strings"

	"github.com/spf13/cobra"
)

// addExamples gives a command, and all commands below it, their examples.
func addExamples(cmd *cobra.Command) {
	if lines := examples[strings.TrimPrefix(cmd.CommandPath(), "foxmq ")]; lines != nil {
		cmd.Example = "  " + strings.Join(lines, "\n  ")
	}
	for _, sub := range cmd.Commands() {
		addExamples(sub)
	}
}

// examples has the examples of each command that acts, in the order of the help. They are kept
// together so that they use the same names, and can be read as a tour of the program.
var examples = map[string][]string{
	// Run nodes.
	"setup": {
		"foxmq setup site a b c d --name mqtt.example.org",
		"foxmq deploy site",
		". site/env",
		"foxmq status",
	},
	"deploy":  {"foxmq deploy site --dry-run", "foxmq deploy site", "foxmq deploy site c"},
	"upgrade": {"foxmq upgrade site foxmq.deb", "foxmq upgrade site foxmq-arm64.rpm e f"},
	"run": {
		"foxmq run --allow-anonymous-login",
		"foxmq run /etc/foxmq --mqtts --websockets",
		"foxmq run --join-file join-token",
	},
	"check":            {"foxmq check", "foxmq check /etc/foxmq"},
	"import mosquitto": {"foxmq import mosquitto /etc/mosquitto/mosquitto.conf foxmq.d"},
	"import retained":  {"foxmq import retained mqtt://old.example.org:1883 'config/#'"},
	"dev":              {"foxmq dev", "foxmq dev --nodes 1 --websockets"},

	"address-book from-list":  {"foxmq address-book from-list a:19793 b:19793 c:19793 d:19793"},
	"address-book from-range": {"foxmq address-book from-range 127.0.0.1 19793 19796"},
	"address-book new-key":    {"ssh b foxmq address-book new-key >b.pub"},

	// Use the broker.
	"pub": {
		"foxmq pub swarm/hello 'first!'",
		"foxmq pub -t log -l -q 1 <lines.txt",
		"foxmq pub task/7/winner agent-3 --first",
		"foxmq pub alarm 'robot 7 is silent' --delay 10s --timer robot-7",
		"foxmq pub agents/robot-7 scout --until 30s",
		"foxmq pub --atomic -f transfer.json",
	},
	"sub": {
		"foxmq sub 'swarm/#' -v",
		"foxmq sub '#' --order --server a:1883,b:1883",
		"foxmq sub 'bid/#' --order --from 15m",
	},
	"get": {"foxmq get task/7/winner", "foxmq get counter --order", "foxmq get '$foxmq/presence/#' -v"},
	"claim": {
		"foxmq claim leader -- ./coordinate.sh",
		"foxmq claim database --grace 30s -- ./serve.sh",
		"foxmq claim backup -W 10s -- restic backup /srv",
	},
	"request":        {"foxmq request swarm/time now"},
	"reply":          {"foxmq reply swarm/time --command date"},
	"receipt get":    {"foxmq receipt get 4711 -o bid.receipt"},
	"receipt verify": {"foxmq receipt verify bid.receipt --address-book address-book.toml"},
	"bench":          {"foxmq bench --target one --workload latency", "foxmq bench --addr a:1883 --addr b:1883"},

	// Control access.
	"user add": {
		"foxmq user add alice",
		"foxmq user add --cluster pump-7 --generate-secret",
		"foxmq user add --cluster --names-file devices.txt >secrets.csv",
	},
	"user passwd":        {"foxmq user passwd alice", "foxmq user passwd --cluster pump-7 --generate-secret"},
	"user remove":        {"foxmq user remove alice", "foxmq user remove --cluster pump-7 --cancel-timers"},
	"user forget-member": {"foxmq user forget-member 3"},
	"user forget":        {"foxmq user forget --cluster pump-7"},
	"user list":          {"foxmq user list", "foxmq user list --cluster"},
	"user generate":      {"foxmq user generate alice >>foxmq.d/users.toml"},
	"user import":        {"foxmq user import --cluster /etc/mosquitto/passwd"},
	"user may":           {"foxmq user may alice publish bids/7"},
	"user permit": {
		"foxmq user permit --cluster alice 'deny publish bids/closed' 'all bids/#'",
		"foxmq user permit --cluster '*' 'subscribe users/%u/#'",
		"foxmq user permit --cluster bob 'first task/+/winner' 'subscribe task/#'",
	},

	"token show":     {"foxmq token show"},
	"token add":      {"foxmq token add prometheus --role viewer"},
	"token list":     {"foxmq token list /etc/foxmq"},
	"token remove":   {"foxmq token remove prometheus"},
	"token generate": {"foxmq token generate foxmq.d/admin-token"},

	"ban add":    {"foxmq ban add client pump-7 --for 1h --reason flooding", "foxmq ban add address 192.0.2.0/24"},
	"ban list":   {"foxmq ban list"},
	"ban remove": {"foxmq ban remove client pump-7"},
	"disconnect": {"foxmq disconnect pump-7", "foxmq disconnect pump-7 --session"},

	"quota set": {
		"foxmq quota set fleet --sessions 1000 --waiting-bytes 1GiB",
		"foxmq quota set fleet --sessions none",
	},
	"quota list":   {"foxmq quota list"},
	"quota remove": {"foxmq quota remove fleet"},

	// Manage messages.
	"session list":   {"foxmq session list", "foxmq session list --user fleet --sort last-seen"},
	"session remove": {"foxmq session remove --offline-for 3d --dry-run", "foxmq session remove --prefix test-"},

	"queue set":    {"foxmq queue set jobs 'jobs/#'", "foxmq queue set jobs --max-attempts 3 --backoff 10s"},
	"queue list":   {"foxmq queue list"},
	"queue purge":  {"foxmq queue purge jobs"},
	"queue resend": {"foxmq queue resend jobs"},
	"queue remove": {"foxmq queue remove jobs.dead", "foxmq queue remove jobs"},

	"claims":          {"foxmq claims", "foxmq claims --release leader"},
	"timers":          {"foxmq timers"},
	"retained list":   {"foxmq retained list 'config/#'"},
	"retained delete": {"foxmq retained delete config/pump-7", "foxmq retained delete 'sensors/#' --older-than 30d"},
	"history show":    {"foxmq history show"},
	"history erase":   {"foxmq history erase 4711"},

	"bridge apply":          {"foxmq bridge apply bridges.toml"},
	"bridge config":         {"foxmq bridge config >bridges.toml"},
	"bridge list":           {"foxmq bridge list"},
	"bridge pause":          {"foxmq bridge pause cloud"},
	"bridge resume":         {"foxmq bridge resume cloud"},
	"bridge skip":           {"foxmq bridge skip cloud", "foxmq bridge skip cloud --to 4711"},
	"bridge refused list":   {"foxmq bridge refused list cloud"},
	"bridge refused resend": {"foxmq bridge refused resend cloud --all"},
	"bridge refused delete": {"foxmq bridge refused delete cloud --all"},

	"unordered list": {"foxmq unordered list"},
	"unordered set":  {"foxmq unordered set 'fleet/+/pose' 'board/#'", "foxmq unordered set"},

	// Watch the cluster.
	"health": {"foxmq health", "foxmq health /etc/foxmq --live", "foxmq health --spare --wait 10m"},
	"status": {"foxmq status", "foxmq status 127.0.0.1:9883 127.0.0.1:9884 --watch"},
	"clients": {
		"foxmq clients",
		"foxmq clients --user fleet --sort backlog",
		"foxmq clients --address 192.0.2.0/24 --json",
	},
	"limits": {"foxmq limits"},
	"trace":  {"foxmq trace topic 'sensors/#' -C 1", "foxmq trace client pump-7 --payload text"},

	// Maintain the cluster.
	"members":            {"foxmq members"},
	"members add":        {"foxmq members add e:19793 --public-key e.pub --admin a:9883,b:9883,c:9883"},
	"members remove":     {"foxmq members remove 4 --dry-run"},
	"members replace":    {"foxmq members replace 3=e:19793 --public-key e.pub"},
	"members approve":    {"foxmq members approve list-2/address-book.toml"},
	"members withdraw":   {"foxmq members withdraw"},
	"members book":       {"foxmq members book >address-book.toml"},
	"members changed-by": {"foxmq members changed-by 3"},
	"members recover":    {"foxmq members recover --dry-run", "foxmq members recover -O recovered.d"},

	"invite":          {"foxmq invite", "foxmq invite --for 7d -O join-token"},
	"invite list":     {"foxmq invite list"},
	"invite revoke":   {"foxmq invite revoke ID"},
	"follower list":   {"foxmq follower list"},
	"follower show":   {"foxmq follower show 256"},
	"follower remove": {"foxmq follower remove 256"},

	"trust":       {"foxmq trust", "foxmq trust --wait 1m"},
	"trust draft": {"foxmq trust draft --administrators 0,1 --failover 2,3 >trust.toml"},
	"trust try":   {"foxmq trust try trust.toml"},

	"level":     {"foxmq level", "foxmq level --without 3 --admin-addr a:9883"},
	"set-time":  {"foxmq set-time"},
	"drain":     {"foxmq drain --admin-addr a:9883", "foxmq drain --admin-addr a:9883 --undo"},
	"rebalance": {"foxmq rebalance --admin-addr a:9883 --dry-run"},
	"found":     {"foxmq found --admin-addr a:9883"},
	"backup":    {"foxmq backup monday.backup", "foxmq backup monday.backup --history"},
	"restore": {
		"foxmq restore monday.backup --check", "foxmq restore monday.backup site",
		"foxmq restore monday.backup foxmq.d",
	},
	"log verify": {"foxmq log verify foxmq.d/data/0"},
	"log repair": {"foxmq log repair foxmq.d/data/0"},

	"version": {"foxmq version"},
}
