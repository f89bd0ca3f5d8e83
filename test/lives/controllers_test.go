package lives

import (
	"os"
	"strings"
	"testing"
)

// controllers has a row for each rule in docs/internals/architecture.md#flow-control: how to switch
// it off, and a test that must then fail. That test checks what a user would feel, not the rule's
// arithmetic.
var controllers = []struct {
	name      string
	pkg, test string // the package's path starts at the root of the module
	off       []substitution
}{
	// The transport and followers.
	{"bulk", "internal/gossip", "TestLongAnswerKeepsTheQueueShort", []substitution{{
		"internal/gossip/reply.go", "if long && !r.live {", "if false {",
	}}},
	{"bypass", "internal/gossip", "TestFloodKeepsTheQueueShort", []substitution{{
		"internal/gossip/flow/bypass.go", "{ return now.Before(b.pacedUntil) }", "{ return false }",
	}}},
	{"receipts", "internal/gossip", "TestFloodKeepsTheQueueShort", []substitution{{
		"internal/gossip/bypass.go", "uint32(b.flow.Limit(now)), ", "",
	}}},
	{"guests", "internal/gossip", "TestFollowersYieldOnAMembersThinLink", []substitution{{
		"internal/gossip/guest_uplink.go", "if flow.MustShare(r) {", "if false {",
	}}},
	{"spread", "test/lives", "TestTransferFillsALinkWithASmallBuffer", []substitution{{
		"internal/gossip/flow/spread.go", "s.gap < leastSpread ||", "true ||",
	}}},
	{"repeat", "internal/gossip", "TestRandomLossDoesNotSlowAnAnswer", []substitution{{
		"internal/gossip/flow/repeat.go", "{ return r.on }", "{ return false }",
	}}},
	{"batches", "internal/node/relay", "TestSmallMessagesPassLongOnesOnAThinUplink", []substitution{{
		"internal/node/relay/follower_window.go", "min(w.grant.limit, w.onLink)", "w.grant.limit",
	}}},

	// Consensus, the pool and the node.
	{"window", "internal/node/txpool", "TestABurstOfSmallMessagesDelaysOthersLittle", []substitution{{
		"internal/node/txpool/window.go", "if w.used < w.size {", "if true {",
	}}},
	{"bulk window", "internal/node/txpool", "TestABurstOfLargeMessagesDelaysOthersLittle", []substitution{{
		"internal/node/txpool/window.go", "return w.used > 0 &&", "return false &&",
	}}},
	{"pacing", "internal/node/txpool", "TestNewBurstHasNoLongHeadStart", []substitution{{
		"internal/node/txpool/pacing.go", "min(max(limit, leastLimit), fastLimit)", "fastLimit",
	}}},
	{"uplink", "test/lives", "TestThinLinkSendsLargeMessage", []substitution{{
		"internal/consensus/driver/uplink.go", "if d.quorum == 1 {", "if true {",
	}, {
		"internal/consensus/driver/uplink.go", "d.quorum == 1 || len(", "true || len(",
	}}},
	{"pause", "test/lives", "TestThinLinkIsNotOutrun", []substitution{{
		"internal/consensus/driver/pause.go", "min(longest, maxPause)", "0",
	}}},
	{"refill", "test/sim", "TestFullWindowsTakeTwoRounds", []substitution{{
		"internal/consensus/driver/refill.go", "{ return round%2 == 0 }", "{ return false }",
	}}},
	{"reply", "test/sim", "TestRepliesLeaveRoomOnAThinLink", []substitution{{
		"internal/consensus/driver/reply.go", "m.Limit = d.replyLimit(peer)", "m.Limit = defaultMessageBytes",
	}}},
	{"newcomer", "test/lives", "TestTransferDoesNotOutrunANewcomer", []substitution{{
		"internal/node/members_pause.go", "p.needed.Store(", "p.needed.Store(false && ",
	}}},
	{"memory", "internal/node", "TestAFastPublisherFitsIntoAFullNode", []substitution{{
		"internal/node/memory.go", "if s == nil {", "if true {",
	}}},
	{"checkpoint", "internal/node", "TestChangesDoNotPileUpBehindACheckpoint", []substitution{{
		"internal/node/memory.go", "n.unsavedBudgets() > 1", "false",
	}}},
}

func TestControllersAreListed(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range controllers {
		t.Run(c.name, func(t *testing.T) {
			plant(t, c.off)
			if !strings.Contains(string(page), "`"+c.test+"`") {
				t.Errorf("architecture.md does not name %s", c.test)
			}
		})
	}
}

// TestControllersAreMissed switches off each controller in turn. One whose test still passes needs
// a better test, or should be deleted.
func TestControllersAreMissed(t *testing.T) {
	if !*runBugs {
		t.Skip("needs -bugs")
	}
	for _, c := range controllers {
		t.Run(c.name, func(t *testing.T) { checkFails(t, c.pkg, c.test, c.off) })
	}
}
