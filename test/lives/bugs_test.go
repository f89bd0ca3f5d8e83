package lives

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var runBugs = flag.Bool("bugs", false, "run the tests that plant bugs, which may take 10 minutes for each")

// substitution replaces a text that occurs once in a file. The path starts at the root of
// the module.
type substitution struct{ path, old, new string }

// plantedBug is a mistake that lives must find. Where a second defence would make a mistake
// harmless, the bug removes both.
type plantedBug struct {
	name          string
	substitutions []substitution
}

// plantedBugs are those for ordinary lives.
var plantedBugs = []plantedBug{
	// Members make events although too many of them have lost some, so that the epoch has to end.
	{"begins anyhow", []substitution{{
		"internal/node/recovery/recovery.go",
		"c.waits.Load() || p.Memory == driver.Forgotten && !c.mayBegin.Load() || ",
		"",
	}}},
	// A member that the others have given up begins the next epoch with its own state instead
	// of theirs.
	{"keeps its state", []substitution{{
		"internal/node/epoch.go", "case p.Digest() == link.State():", "case true:",
	}}},
	// The domain of a graph depends only on its members. The list's number, a second defence, is
	// left out too.
	{"a domain that returns", []substitution{{
		"internal/cluster/membership/list.go",
		"sha256.Sum256(next.Append(b))",
		"sha256.Sum256((&List{Members: next.Members}).Append(nil))",
	}}},
	// A member stops gossiping once it has applied the last round, and a removed member does not
	// stay to hand out the state. Lives find the second half. The first alone does harm only if
	// connections break between the ends of two members.
	{"lets go at once", []substitution{{
		"internal/node/loop.go",
		"if !l.node.member() || l.node.unusable() {",
		"if !l.node.member() || l.node.unusable() || l.node.ended() {",
	}, {
		"internal/node/members_switch.go", "switched >= n.quorum {", "switched >= 0 {",
	}}},
	// A member applies nothing after the transaction that decides the next list.
	{"switches at the index", []substitution{{
		"internal/node/applier/applier.go",
		"if atBatch ||",
		"if atBatch || a.machine.Poll().Decided != nil ||",
	}}},
	// A member without data takes part in the graph of a later list with an empty state.
	{"joins without the state", []substitution{{
		"internal/node/epoch.go",
		"n.staleData || n.recovered.Empty &&",
		"n.staleData || n.recovered.Empty && !(n.member() && n.list.Number > 1) &&",
	}, {
		"internal/node/restore.go", "\tif n.lacksState() {\n", `	if r.Empty && n.member() && n.list.Number > 1 {
			base := driver.Beginning(n.notes.Links[n.epoch-1].Round()+snapshotEvery, 0)
			n.handover = &handover{a.Machine(), &base}
			return n.takeOver(l, a)
		}
		if n.lacksState() {
`,
	}}},
	// A member syncs neither its log before it votes for the end of a graph, nor the snapshot with
	// which the next graph begins.
	{"no sync at the switch", []substitution{{
		"internal/node/members_switch.go", "n.cfg.Disk.Sync()", "n.cfg.Disk.Append(nil, true)",
	}, {
		"internal/store/log_base.go",
		"\treturn l.WriteBase(segment, base)\n",
		`	f, err := l.cfg.FS.Open(filepath.Join(l.cfg.Dir, baseName(segment)), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = f.WriteAt(append(baseHeader(baseOfFirst, segment, base), base...), 0)
		return err
`,
	}, {
		"internal/store/log_base.go", "import (\n", "import (\n\t\"os\"\n",
	}}},
	// Only members without a connection are reported as dead, so one whose disk hangs keeps
	// its work.
	{"a connected node is never suspected", []substitution{{
		"internal/node/suspicion.go",
		"unresponsive := s.node.unresponsive(member)",
		"unresponsive := s.node.unresponsive(member) && !s.node.peers[member].connected",
	}}},
	// A node moves to the next machine level when it promises it, not at the agreed index.
	{"rises early", []substitution{{
		"internal/replica/level.go",
		"func (m *Machine) rise(",
		"func (m *Machine) RiseNow(to uint64) { m.raise(to) }\n\nfunc (m *Machine) rise(",
	}, {
		"internal/node/levels_promise.go",
		"\tp.given, p.latest = at, w\n",
		"\tp.given, p.latest = at, w\n\tgo n.Do(func(m *replica.Machine) { m.RiseNow(next) })\n",
	}, {
		"internal/node/levels_promise.go", "import (\n", "import (\n\t\"github.com/foxmq/foxmq/internal/replica\"\n",
	}}},
	// A node that has promised the next machine level still lets the old program open its
	// data directory.
	{"goes back", []substitution{{
		"internal/node/levels_promise.go", " || l.requireLocked(next) != nil", "",
	}}},
	// A node tests conditions against its own state when a message arrives. If they hold there, it
	// submits the message without them.
	{"conditions at the door", []substitution{{
		"internal/replica/condition.go", "func (m *Machine) unmet(",
		"func (m *Machine) Holds(all []command.Condition, msg *command.Message) bool { return m.unmet(nil, all, msg) == nil }\n\nfunc (m *Machine) unmet(",
	}, {
		"internal/broker/publish.go",
		"\tpub.publish.Instructions = instructed.instructions()\n",
		`	if instructed != nil {
			c.source.Pause()
			_ = c.broker.config.State.Do(func(m *replica.Machine) {
				if m.Holds(instructed.If, &pub.publish.Message) {
					instructed.If = nil
				}
			})
		}
		pub.publish.Instructions = instructed.instructions()
`,
	}, {
		"internal/broker/publish.go", "import (\n", "import (\n\t\"github.com/foxmq/foxmq/internal/replica\"\n",
	}}},
	// A name passes to the next in line as soon as the cluster has ended its holder's connection.
	{"no lease", []substitution{{
		"internal/replica/claims/lease.go", "all.step.SurelyAfter(ProofPeriod+t.lease.Length)", "all.step.Running+1",
	}}},
	// The cluster does not remember the ID of a message, so a repetition is tested and
	// published again.
	{"once is forgotten", []substitution{{
		"internal/replica/instructions.go", "m.once.Remember(from.namespace(), in, res)", "",
	}}},
	// A twin resumes with another key.
	{"any key resumes", []substitution{{
		"internal/replica/claims/resume.go", "t.lease.Key == lease.Key && ", "",
	}}},
	// A holder that resumes gets its old token again.
	{"a resume keeps its token", []substitution{{
		"internal/replica/claims/resume.go", "\tall.giveToken(t)\n", "",
	}}},
	// A holder that returns with its key waits for its own lease.
	{"nobody resumes", []substitution{{
		"internal/replica/claims/resume.go", "if !sameProcess {", "if !sameProcess || true {",
	}}},
	// The default lease is only twice the keep alive.
	{"a short lease", []substitution{{
		"internal/broker/claim.go", " + leaseSlack", "",
	}}},
	// A winning bid that is sent again fails on its own message.
	{"a winner loses", []substitution{{
		"internal/replica/condition_bid.go", "if !in.Bid.Resent ||", "if true ||",
	}}},
	// A resumed session has lost its watches.
	{"watches end", []substitution{{
		"internal/broker/subscribe_watch_session.go", "if !isWatch(s.Filter) {", "if true {",
	}}},
	// A failed job rests for hours instead of seconds.
	{"jobs rest for hours", []substitution{{
		"internal/replica/work_rest.go", "uint32(seconds))", "uint32(seconds)*3600)",
	}}},
	// An atomic publish without room has published the messages before the one that does not fit.
	{"half a publish", []substitution{{
		"internal/replica/atomic.go", "m.retained.lacksRoomToRetain(from, messages); refused >= 0 {",
		"m.retained.lacksRoomToRetain(from, messages); refused >= 0 {\n\t\tm.publishAll(from, messages[:refused], res)",
	}}},
	// An unowned value that replaces an owned one inherits its end.
	{"a newer value is deleted", []substitution{{
		"internal/replica/retained.go",
		"\t\tall.forgetEnd(e)\n\t\tall.charge(",
		"\t\tif e.ownership == nil || r.Until != 0 {\n\t\t\tall.forgetEnd(e)\n\t\t}\n\t\tall.charge(",
	}}},
	// The values of a connection stay if another one takes over its session.
	{"values survive a takeover", []substitution{{
		"internal/replica/session.go", "\tm.ownerships.end(old, command.UntilConnection)\n", "",
	}}},
	// A follower does not verify the events of its feeder.
	{"a believed feed", []substitution{{
		"internal/node/fetch_feed.go", "if !n.verify(r.slot, m) {", "if false {",
	}}},
	// A follower's transaction takes effect whenever a member carries it.
	{"a doubled batch", []substitution{{
		"internal/replica/follower_batch.go", "< f.next:\n\t\treturn Duplicate\n", "< f.next:\n",
	}, {
		"internal/replica/machine.go",
		"\tcase !m.isNext(res):\n",
		"\tcase follower.Is(res.Node) && res.Header.Number < m.node(res.Node).next:\n\tcase !m.isNext(res):\n",
	}}},
	// A follower's start takes effect whichever incarnation it names.
	{"a revived start", []substitution{{
		"internal/replica/follower_batch.go", "!= f.incarnation:", "!= f.incarnation && !d.AtStart():",
	}, {
		"internal/replica/follower_life.go", "if res.Header.Incarnation != f.incarnation {", "if false {",
	}}},
	// A CONNECT takes over the session, however long ago its client has given up.
	{"a late connect", []substitution{{
		"internal/replica/session_rival.go", "Outcome {\n\tif k == nil {", "Outcome {\n\tif true {",
	}}},
	// A thawed node takes the connections in its listener's queue for new ones.
	{"an unseen queue", []substitution{{
		"internal/broker/connect_mark.go", "case queued == 0:", "case true:",
	}}},
	// A thawed node takes all connections in that queue for as old as its freeze.
	{"an undated connection", []substitution{{
		"internal/broker/connect_mark.go", "if began.IsZero() {", "if true {",
	}}},
	// An abandoned connection leaves the session alone, but its messages follow newer ones.
	{"an old write", []substitution{{
		"internal/replica/session_visitor.go", "case !m.mayPublish(v, p):", "case false:",
	}}},
	// A node without a quorum withdraws the CONNECT of an admitted client, and with it the will.
	{"a withdrawn will", []substitution{{
		"internal/broker/connect_withdraw.go", "publishWill && a.command.Will != nil", "false",
	}}},
	// A starting node judges logins before it knows the cluster's users.
	{"early logins", []substitution{{
		"internal/broker/connect_start.go", "b.config.CaughtUp == nil ||", "true ||",
	}}},
	// A removed user who needs no password gets the rights of an unknown one.
	{"no ceiling", []substitution{{
		"internal/users/replicated/remove.go", "if s.config.Level() >= level.Ceilings {", "if false {",
	}}},
	// A message is as good as new when a node that was away applies it.
	{"fresh on delivery", []substitution{{
		"internal/broker/dispatch_expiry.go", "+interval-age)", "+interval-0*age)",
	}}},
	// A message does not age while it waits to be ordered.
	{"fresh while waiting", []substitution{{
		"internal/broker/dispatch_expiry.go", "return max(0, latest)", "return min(0, latest)",
	}}},
	// Local dispatch passes the messages from before the node has noticed the stall.
	{"go after stop", []substitution{{
		"internal/broker/publish_early.go",
		"if !c.broker.config.StallDispatchLocal {",
		"if !c.broker.config.StallDispatchLocal || !c.broker.config.State.Stalled() {",
	}}},
}

// plant returns the changed files by their absolute paths.
func plant(t *testing.T, substitutions []substitution) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, s := range substitutions {
		path, err := filepath.Abs(filepath.Join("../..", s.path))
		if err != nil {
			t.Fatal(err)
		}
		if files[path] == "" {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			files[path] = string(text)
		}
		if count := strings.Count(files[path], s.old); count != 1 {
			t.Fatalf("%s has %q %d times, not once; adapt the planted bug to the code", s.path, s.old, count)
		}
		files[path] = strings.Replace(files[path], s.old, s.new, 1)
	}
	return files
}

func TestBugsApply(t *testing.T) {
	for _, bug := range trustBugs {
		t.Run(bug.name, func(t *testing.T) { plant(t, bug.substitutions) })
	}
	for _, bug := range slices.Concat(plantedBugs, booksBugs) {
		t.Run(bug.name, func(t *testing.T) { plant(t, bug.substitutions) })
	}
}

// foundWithin is how long in real time lives may take to find a bug.
const foundWithin = 10 * time.Minute

var (
	lifeEnded   = regexp.MustCompile(`--- (?:PASS|FAIL): TestLives/`)
	lifeFailure = regexp.MustCompile(`(?m)^ +\w+_test\.go:\d+: ([a-z, ]*: .*(?:\n {8}.*)?)`) // see life.errorf
)

// TestBugsAreFound builds this package with each planted bug, and runs lives until one fails. A
// crash does not count.
func TestBugsAreFound(t *testing.T) {
	if !*runBugs {
		t.Skip("left to make lives-bugs")
	}
	for _, bug := range plantedBugs {
		t.Run(bug.name, func(t *testing.T) { bug.checkFound(t, *onlyStorm) })
	}
	for _, bug := range booksBugs {
		t.Run(bug.name, func(t *testing.T) { bug.checkFound(t, booksStorm) })
	}
}

// checkFound wants a life with this kind of storm, or with any, to fail because of the bug.
func (bug plantedBug) checkFound(t *testing.T, storm string) {
	program := buildWith(t, ".", plant(t, bug.substitutions))
	dir, err := os.MkdirTemp(scratchDir(), "foxmq-bug-") // takes the directories that failed lives keep
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	limit := foundWithin.Minutes()
	if *minutes > 0 {
		limit = *minutes
	}
	lives := exec.CommandContext(t.Context(), program, "-test.run=^TestLives$",
		"-test.v", "-test.failfast", "-storm="+storm,
		"-seed="+strconv.FormatUint(*firstSeed, 10), "-minutes="+strconv.FormatFloat(limit, 'f', -1, 64))
	lives.Env = append(os.Environ(), "TMPDIR="+dir)
	began := time.Now()
	out, err := lives.CombinedOutput()
	took := time.Since(began).Round(time.Second)
	count := len(lifeEnded.FindAll(out, -1))
	failure := lifeFailure.FindSubmatch(out)
	switch {
	case err == nil:
		t.Fatalf("%d lives in %v have not found it", count, took)
	case failure == nil:
		t.Fatalf("the lives have ended without a verdict: %v\n%s", err, out)
	}
	used := lives.ProcessState.UserTime() + lives.ProcessState.SystemTime()
	t.Logf("found after %d lives and %v (%v of processor time): %.500s",
		count, took, used.Round(time.Second), failure[1])
}

// checkFails wants each of some tests to fail after the substitutions. Spaces separate their names, and
// the package's path starts at the root of the module.
func checkFails(t *testing.T, pkg, tests string, substitutions []substitution) {
	dir := filepath.Join("../..", pkg)
	program := buildWith(t, dir, plant(t, substitutions))

	for name := range strings.FieldsSeq(tests) {
		test := exec.CommandContext(t.Context(), program,
			"-test.run=^"+name+"$", "-test.failfast", "-test.timeout="+foundWithin.String())
		test.Dir = dir

		out, err := test.CombinedOutput()
		if !strings.Contains(string(out), "--- FAIL: "+name) {
			t.Errorf("%s does not fail: %v\n%s", name, err, out)
			continue
		}
		t.Logf("%.1000s", out)
	}
}

// buildWith builds the tests of a package with some files replaced, and returns the path of
// the program.
func buildWith(t *testing.T, pkg string, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	write := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = write(strconv.Itoa(len(replace))+".go", []byte(text))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(dir, "lives.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off",
		"-overlay", write("overlay.json", overlay), "-o", program, pkg)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}
