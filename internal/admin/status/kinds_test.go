package status

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/backup/schedule"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/test/kit/golden"
)

// scene is a node's status at one moment.
type scene struct {
	Status
	queue    replica.QueueView
	limits   replica.LimitsView
	asked    limit.Values
	scan     inspect.Scan
	pools    [quota.Pools]int64
	shortage shortage
	ledger   loss.Ledger
	now      time.Time
	count    uint64 // for counters: it grows by 1,000 a minute
}

// healthy returns a busy node of four at which nothing is wrong.
func healthy(now time.Time) *scene {
	count := uint64(now.Unix()) * 1000 / 60
	return &scene{now: now, count: count, Status: Status{
		Ready: true, Gossip: &gossip.Stats{}, Peers: []gossip.PeerStatus{{Member: 1, Connected: true}},
		Node: node.Status{
			Members: 4, Connected: 3, Quorum: true, State: "active", Round: count,
			Index: count, PoolCount: 5, ClockAhead: new(time.Second),
			Peers: []node.PeerStatus{{Member: 1, Connected: true, Deaths: 7}},
		},
		Store:   SummarizeStore(store.Stats{DiskFree: 256 << 20, DiskSize: 1 << 30, CheckpointTime: now}),
		Sources: []sources.Status{{Name: "ldap"}},
		Bridges: []bridge.Status{{Name: "lake", Owned: true, Running: true, Limit: 100, Bytes: 50, Lost: 9}},
		Memory:  Memory{Memory: inspect.Memory{Limit: 1000 << 20, Source: "container", Used: 799 << 20}},
		Followers: []node.FollowerStatus{
			{Number: 256, State: "alive", Connected: true, Lag: time.Second},
			{Number: 257, State: "dead", Since: now.Add(-recentWindow)},
			{Number: 258, State: "admitted", Since: now},
		},
	}, limits: replica.LimitsView{
		Limits: limit.Defaults,
		Bound:  250 << 20,
		Announcements: []replica.Announcement{
			{Member: 0, Memory: 200 << 20},
			{Member: 1, Limits: limit.Values{limit.Bans: int64(limit.Defaults.Bans)}},
		},
	}, queue: replica.QueueView{
		Name:          "jobs",
		QueueSettings: command.QueueSettings{Messages: 100, Bytes: 1000},
		Live:          replica.LaneView{Waiting: 79, Bytes: 799},
	}}
}

// faults has a function that causes each kind of problem.
func faults() map[string]func(*scene) {
	unready := func(reason string) func(*scene) { return func(s *scene) { s.Ready, s.Reason = false, reason } }
	all := map[string]func(*scene){
		"client_closed_repeatedly":  looping(&repeats.Loop{Cause: cause.Topic, ID: "a", Admitted: true}),
		"client_refused_repeatedly": looping(&repeats.Loop{Cause: cause.BadLogin, ID: "a"}),

		"disk_fails":         func(s *scene) { s.Node.Disk = "no space left on device" },
		"disk_corrupt":       func(s *scene) { s.Store.Scrub.Problem = "a page is damaged" },
		"disk_nearly_full":   func(s *scene) { s.Store.DiskFree = s.Store.DiskSize/4 - 1 },
		"disk_reached":       func(s *scene) { s.Disk = inspect.Disk{Limit: 100, Used: 80, Enforced: true} },
		"state_unloadable":   func(s *scene) { s.Backups = &schedule.Status{Unloadable: "it does not load"} },
		"backup_overdue":     func(s *scene) { s.Backups = &schedule.Status{Overdue: "no space"} },
		"no_checkpoint":      func(s *scene) { s.Store.CheckpointTime = time.Unix(1, 0) },
		"backlog_unreadable": func(s *scene) { s.Broker.BacklogsUnserved++ },
		"backlog_stalled":    func(s *scene) { s.Broker.BacklogsStalled++ },
		"history_incomplete": func(s *scene) { s.History.Low = true },

		"processor_too_slow": func(s *scene) { s.shortage.processor = "the node uses 2.00 of 2 cores" },
		"disk_too_slow":      func(s *scene) { s.shortage.disk = "the node mostly waits for its writes" },
		"feed_too_slow":      func(s *scene) { s.shortage.feed = "the node receives 1.0 Mbit/s" },
		"link_too_slow":      func(s *scene) { s.shortage.link = "the node sends 1.0 Mbit/s" },

		"no_quorum": func(s *scene) {
			s.Ready, s.Reason, s.Node.Quorum, s.Node.Connected = false, "no quorum", false, 1
		},
		"withdrawn":           func(s *scene) { s.Ready, s.Reason, s.Node.Withdrawn = false, "too slow", "too slow" },
		"data_lost":           unready(recovery.AllLost + "; restore them"),
		"not_ready":           unready("draining"),
		"behind":              unready("behind"),
		"order_stalled":       func(s *scene) { s.Node.Index = 1 },
		"pool_nearly_full":    func(s *scene) { s.Node.PoolBytes = 80 },
		"cluster_time_ahead":  func(s *scene) { s.Node.TimeAhead = new(11 * time.Second) },
		"cluster_time_behind": func(s *scene) { s.Node.TimeAhead = new(-11 * time.Second) },
		"client_bug":          func(s *scene) { s.Broker.Bugs = s.count },
		"clock_wrong":         func(s *scene) { s.Node.ClockAhead = new(-11 * time.Second) },
		"key_used_twice":      func(s *scene) { s.Gossip.Doubles = 1 },

		"history_fetching":    func(s *scene) { s.History.Fetching = 1 },
		"member_missing":      func(s *scene) { s.Peers[0].Connected = false },
		"member_unresponsive": func(s *scene) { s.Node.Peers[0].Unresponsive = true },
		"member_misbehaves": func(s *scene) {
			s.Node.Peers[0].BadSignatures, s.Peers[0].KeptAway = s.count, time.Minute
		},
		"member_throttled": func(s *scene) { s.Peers[0].Crowdings = s.count },
		"state_disputed":   func(s *scene) { s.Node.Disputes = s.count },
		"declared_dead":    func(s *scene) { s.Node.Peers[0].Deaths = s.count },
		"strangers":        func(s *scene) { s.Gossip.Strangers = s.count },

		"follower_access_differs": func(s *scene) { s.Followers[0].Lacks = "permissions" },
		"follower_has_problems":   func(s *scene) { s.Followers[0].Severity = 2 },
		"follower_will_refuse":    func(s *scene) { s.Configuration.AccessDeadline = s.now },
		"follower_missing":        func(s *scene) { s.Followers[0].Connected = false },
		"follower_lags":           func(s *scene) { s.Followers[0].Lag = 2 * time.Second },
		"follower_dead":           func(s *scene) { s.Followers[1].Since = s.now },
		"batches_forged":          func(s *scene) { s.Node.Batches.Forged = s.count },

		"restart_needed":        func(s *scene) { s.Configuration.Unapplied = []string{"mqtts"} },
		"user_hidden":           func(s *scene) { s.Configuration.HiddenUsers = []string{"ann"} },
		"removed_user_differs":  func(s *scene) { s.Configuration.RemovedUsers.Differing = []string{"door"} },
		"removed_users_unsaved": func(s *scene) { s.Configuration.RemovedUsers.Full = true },
		"file_refused": func(s *scene) {
			s.Configuration.Refusals = slices.Repeat([]files.Refusal{{File: "foxmq.toml", Cause: files.ErrGone}}, 2)
		},
		"certificate_expires": func(s *scene) {
			s.Configuration.Lifetimes = []tlsutil.Lifetime{{Name: "certificate", Until: s.now.Add(time.Hour)}}
		},
		"member_access_differs": func(s *scene) {
			s.Configuration.Differences = []access.Difference{{Most: []int{0, 1, 2}, Others: []int{3}}}
		},

		"trust_file_refused": func(s *scene) { s.Trust.FileError = "trust.toml:3: unknown key" },
		"trust_not_in_force": func(s *scene) { s.Trust.WaitsFor = "votes" },
		"trust_unnamed":      func(s *scene) { s.Trust.MissingLine = `node-0 = "9f2c"` },
		"shared_secrets":     func(s *scene) { s.Trust.OthersKeys = []int{1} },
		"trust_refuses": func(s *scene) {
			s.Trust.Refusals = []admin.TrustRefusal{
				{User: "ann", Right: "take", Last: s.now}, {Last: s.now.Add(-time.Hour)},
			}
		},
		"trust_invitation_unnamed": func(s *scene) {
			s.Trust.Invitations = []node.InvitationStatus{
				{ID: "41", Fingerprint: "41d7", State: "expired", Followers: 1}, {State: "revoked"},
			}
		},
		"trust_invitation_exposed": func(s *scene) {
			s.Trust.Votes = []trustvote.Vote{{Administrator: true}}
			s.Trust.Invitations = []node.InvitationStatus{
				{State: "valid", Name: "a"}, {ID: "41", State: "valid", Name: "b", Member: 1},
			}
		},
		"trust_bridges_no_failover": func(s *scene) {
			s.Trust.State = trustvote.Agreed
			s.Trust.Votes = []trustvote.Vote{{Administrator: true}, {Node: 1}}
		},

		"queue_refuses":            func(s *scene) { s.queue.Refusing, s.queue.Live.Waiting = true, 100 },
		"queue_nearly_full":        func(s *scene) { s.queue.Live.Assigned = 1 },
		"dead_letters_nearly_full": func(s *scene) { s.queue.Dead.Bytes = 800 },
		"cluster_limit_near":       func(s *scene) { s.Node.Machine.Bans = limit.Defaults.Bans * 8 / 10 },
		"cluster_limit_reached":    func(s *scene) { s.Node.Machine.RetainedRefused = s.count },

		"session_nearly_full": func(s *scene) { s.scan.Sessions = nearest("truck-7", limit.SessionWaiting) },
		"shared_diverted":     func(s *scene) { s.Node.Machine.SharedDiverted = s.count },
		"quota_near":          func(s *scene) { s.scan.Quotas = nearest("", limit.Connections) },
		"share_near":          func(s *scene) { s.scan.Shares = nearest("", limit.WillBytes) },
		"limits_differ":       func(s *scene) { s.limits.Announcements[1].Limits[limit.Bans] = 50 },
		"limits_need_level":   func(s *scene) { s.asked[limit.Bans] = 50 },

		"memory_refuses":     func(s *scene) { s.Memory.Used, s.Memory.Refusing = 900<<20, true },
		"memory_nearly_full": func(s *scene) { s.Memory.Used = 800 << 20 },
		"memory_bound_near":  func(s *scene) { s.limits.Counted = 200 << 20 },
		"memory_too_small":   func(s *scene) { s.limits.Bound = 1050 << 20 },

		"bridge_fails":     func(s *scene) { s.Bridges[0].Failing, s.Bridges[0].Problem = true, "connection refused" },
		"bridge_unowned":   func(s *scene) { s.Bridges[0].Owned = false },
		"bridge_unfit":     func(s *scene) { s.Bridges[0].Unfit, s.Bridges[0].Problem = true, "a secret is missing" },
		"bridge_half_full": func(s *scene) { s.Bridges[0].Bytes = 51 },
		"bridge_refuses":   func(s *scene) { s.Bridges[0].Refusing = true },
		"bridge_set_aside": func(s *scene) { s.Bridges[0].DeadLetters = 1 },

		"user_source_fails":         func(s *scene) { s.Sources[0].Failing, s.Sources[0].Problem = true, "timeout" },
		"connections_near_limit":    func(s *scene) { s.Broker.Connections = 80 },
		"node_limit_near":           func(s *scene) { s.pools[quota.PoolSubscriptionBytes] = 80 },
		"node_limit_reached":        func(s *scene) { s.Broker.RefusedConnections = s.count },
		"client_queues_nearly_full": func(s *scene) { s.Broker.QueuedBytes = 80 },
		"slow_readers":              func(s *scene) { s.Broker.QueueDropped = s.count },
		"logins_refused":            func(s *scene) { s.Users.Refused = s.count },
		"logins_slowed":             func(s *scene) { s.Users.Slowed = s.count },
		"upload_unread":             func(s *scene) { s.Broker.UnreadUploads = s.count },
		"unordered_unreachable":     func(s *scene) { s.Unordered.Unreachable = []int{2} },
		"unordered_dropped":         func(s *scene) { s.Unordered.Mesh.Dropped = s.count },
		"unordered_refused":         func(s *scene) { s.Unordered.Mesh.Forbidden = s.count },
		"unsafe_text":               func(s *scene) { s.Broker.UnsafeTexts = s.count },
		"revocation_list_old":       func(s *scene) { s.Doors.RevocationLists = []tlsutil.ListWarning{{Text: "old"}} },
		"revocation_list_invalid": func(s *scene) {
			s.Doors.RevocationLists = []tlsutil.ListWarning{{Text: "expired", Refusing: true}}
		},
		"client_stuck": func(s *scene) {
			s.Stuck = []broker.StuckClient{{Name: "c", Awaits: "PUBACK"}}
		},
		"claim_vacant": func(s *scene) { s.limits.Vacancy = time.Hour },
		"worker_holds_jobs": func(s *scene) {
			s.Stuck = []broker.StuckClient{{Name: "c", Awaits: "PUBACK", Worker: true}}
		},
		"handshakes_fail": func(s *scene) { s.Doors.TLS.Failed = s.count },
		"probed":          func(s *scene) { s.Broker.BadLogins = s.count },
	}
	for _, r := range loss.Reasons() {
		prefix := map[bool]string{true: "dropped_", false: "discarded_"}[r.Describe().Fault]
		if r.Describe().Refusal {
			prefix = ""
		}
		all[prefix+r.String()] = func(s *scene) {
			s.ledger.Add(loss.Drop{Reason: r, Owner: loss.Owner{Kind: loss.Client, Name: "truck-7"}, Count: 42}, s.now)
		}
	}
	return all
}

// watched is a Monitor whose time a test sets.
type watched struct {
	*Monitor
	now  time.Time
	logs *observer.ObservedLogs
}

func watch() *watched {
	core, logs := observer.New(zap.InfoLevel)
	return &watched{NewMonitor(nil, nil, zap.New(core)), time.Unix(0, 0), logs}
}

// after advances the time, applies the faults to a healthy node and checks it.
func (w *watched) after(d time.Duration, faults ...func(*scene)) Status {
	w.now = w.now.Add(d)
	s := healthy(w.now)
	for _, fault := range faults {
		fault(s)
	}
	s.Losses = s.ledger.Snapshot()
	s.LocalLosses = s.ledger.Local()
	s.SetLimits(Limits{100, 100, 100})
	s.AddPools(func(p quota.Pool) int64 { return s.pools[p] }, func(quota.Pool) int64 { return 100 })
	w.meter.shortage = s.shortage
	w.followers = s.Followers
	w.queues.Store(&[]replica.QueueView{s.queue})
	w.limits.Store(&s.limits)
	w.scan.Store(&s.scan)
	w.Asked = func() limit.Values { return s.asked }

	status := w.examine(s.Status, w.now)
	w.journal.update(status.Problems, w.now)
	return status
}

// TestEveryKindIsFoundAndLogged also shows that a fault is taken for no other kind.
func TestEveryKindIsFoundAndLogged(t *testing.T) {
	for _, k := range kinds {
		fault := faults()[k.name]
		if k.find == nil {
			continue // TestProblemsOfTheCluster has it
		} else if fault == nil {
			t.Fatalf("faults lacks the kind %s", k.name)
		}
		w := watch()
		if found := w.after(time.Hour).Problems; len(found) > 0 {
			t.Fatalf("a healthy node has the problems %+v", found)
		}
		var found []inspect.Problem
		for range 8 {
			found = w.after(time.Minute, fault).Problems
		}
		if len(found) != 1 || found[0].Kind != k.name || strings.Contains(found[0].Text, "%!") {
			t.Errorf("%s: found %+v", k.name, found)
		}
		if found := w.after(time.Minute).Problems; len(found) > 0 {
			t.Errorf("%s is over, but there is %+v", k.name, found)
		}
		lines := w.logs.FilterField(zap.String("kind", k.name)).All()
		if len(lines) != 2 || lines[0].Message != "problem: "+k.title ||
			lines[1].Message != "problem ended: "+k.title ||
			(lines[0].Level == zap.InfoLevel) != (k.severity == inspect.Info) {
			t.Errorf("%s: the log has %+v", k.name, lines)
		}
	}
}

func TestTrustIsNotJudgedBeforeTheNodeHasCaughtUp(t *testing.T) {
	outdated := func(s *scene) { s.Trust.Outdated = true }
	for _, k := range slices.Concat(trustKinds, weakTrustKinds) {
		if found := watch().after(time.Hour, faults()[k.name], outdated).Problems; len(found) > 0 {
			t.Errorf("%s: found %+v", k.name, found)
		}
	}
}

// TestTheManualListsEveryKind compares the tables of docs/reference/problems.md with the list of
// kinds. The causes of dropped messages have a table of their own.
func TestTheManualListsEveryKind(t *testing.T) {
	const (
		lossHead  = "| cause | kind of problem | counts | what happened | what to do |\n|---|---|---|---|---|\n"
		otherHead = "| kind | severity | what is wrong | what to do | alert |\n|---|---|---|---|---|\n"
	)

	var losses, others string
	for i, k := range kinds {
		if kindIndex(k.name) != i {
			t.Errorf("there are two kinds %s", k.name)
		}

		reason, counted := loss.Named(k.loss)
		if d := reason.Describe(); counted && !d.Refusal {
			unit := map[bool]string{false: "messages", true: "indexes"}[d.AtMost]
			losses += fmt.Sprintf("| `%s` | `%s` | %s | %s | %s |\n", d.Name, k.name, unit, d.Cause, d.Remedy)
			continue
		}
		remedy := cmp.Or(k.remedy, "the text says it")
		others += fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", k.name, k.severity, k.title, remedy, k.alert)
	}

	text := projectFile(t, "docs/reference/problems.md")
	text = withRows(t, text, lossHead, losses)
	text = withRows(t, text, otherHead, others)
	golden.Compare(t, "../../../docs/reference/problems.md", text)
}

// withRows replaces the rows of the table that has this head.
func withRows(t *testing.T, page, head, rows string) string {
	t.Helper()
	before, after, found := strings.Cut(page, head)
	if !found {
		t.Fatalf("the page lacks the table %s", head)
	}

	for strings.HasPrefix(after, "|") {
		_, after, _ = strings.Cut(after, "\n")
	}
	return before + head + rows + after
}

func TestAFullDiskNamesTheBridgesWhoseBacklogItCuts(t *testing.T) {
	s := healthy(time.Now())
	s.History.Low, s.History.First = true, 100
	s.Bridges = []bridge.Status{{Name: "behind", Place: 60}, {Name: "ahead", Place: 100}, {Name: "incoming"}}

	var subjects []string
	for _, p := range Merge([]*Status{&s.Status}) {
		if p.Kind == "history_incomplete" {
			subjects = append(subjects, p.Subject)
		}
	}
	if !slices.Equal(subjects, []string{"space", `bridge "behind"`}) {
		t.Errorf("the problem names %q", subjects)
	}
}

// The broker counts a refused anonymous client as a bad login, though it has sent nothing wrong.
func TestBadLoginsIncludeMissingCredentials(t *testing.T) {
	w := watch()
	w.after(time.Hour)

	got := texts(w.after(time.Minute, func(s *scene) { s.Broker.BadLogins = 70 }).Problems)
	if len(got) != 1 || !strings.Contains(got[0], "missing or wrong") {
		t.Errorf("got %q", got)
	}
}

func TestPastEventIsAProblemForTenMinutes(t *testing.T) {
	w := watch()
	w.after(time.Hour)
	at := w.now
	once := func(s *scene) {
		s.Broker.SlowReaders = 3
		s.ledger.Add(loss.Drop{Reason: loss.QueueFull, Owner: loss.Owner{Kind: loss.Queue, Name: "jobs"}, Count: 40},
			at)
	}
	want := []string{
		`queue "jobs" lost 40 messages (queue_full): a full queue dropped new messages`,
		"clients were closed because they did not read or acknowledge: 3 lately",
	}
	for minute := 1; minute <= 12; minute++ {
		got := texts(w.after(time.Minute, once).Problems)
		if minute < 10 && !slices.Equal(got, want) || minute > 10 && len(got) > 0 {
			t.Errorf("after %d minutes: %q", minute, got)
		}
	}
}

func TestCrowdOfFollowersIsNotTakenForStrangers(t *testing.T) {
	crowd := func(s *scene) { s.Gossip.TurnedAway = s.count }
	joined := func(s *scene) { s.Node.Machine.Followers = 200 }
	w := watch()
	w.after(time.Hour)

	if got := texts(w.after(time.Minute, crowd).Problems); len(got) != 1 {
		t.Errorf("a crowd without followers: %q", got)
	}
	for range 2 { // a counter's first value is no growth
		if got := texts(w.after(time.Minute, crowd, joined).Problems); len(got) > 0 {
			t.Errorf("a crowd of followers: %q", got)
		}
	}
	if got := texts(w.after(time.Minute, crowd, joined, faults()["strangers"]).Problems); len(got) != 1 {
		t.Errorf("wrong keys beside followers: %q", got)
	}
}

func texts(problems []inspect.Problem) (all []string) {
	for _, p := range problems {
		all = append(all, p.Text)
	}
	return all
}

func TestTheLogStaysQuiet(t *testing.T) {
	w := watch()
	for range 9 {
		w.after(time.Second, faults()["not_ready"], faults()["member_missing"])
	}
	if w.after(time.Second); w.logs.Len() > 0 {
		t.Errorf("a start is logged: %+v", w.logs.TakeAll())
	}

	for range 100 {
		w.after(time.Second, faults()["bridge_fails"])
		w.after(time.Second)
	}
	if w.after(debounce); len(w.logs.TakeAll()) != 2 {
		t.Error("a problem that comes and goes does not make two lines")
	}

	const seconds = 600
	for second := range seconds {
		w.after(time.Second, func(s *scene) {
			for client := range 20 {
				s.ledger.Add(loss.Drop{
					Reason: loss.ClientSlow, Owner: loss.Owner{Name: fmt.Sprint(second, "-", client)}, Count: 1,
				}, s.now)
			}
		})
	}
	w.after(time.Second, faults()["disk_fails"])
	w.after(debounce)
	began := w.logs.FilterMessageSnippet("problem: a client").Len()
	ended := w.logs.FilterMessageSnippet("problem ended: a client").Len()
	if began < logBurst || began > logBurst+int(seconds*time.Second/logEvery) || ended != began {
		t.Errorf("of 12,000 clients, %d beginnings and %d ends are logged", began, ended)
	}
	if w.logs.FilterMessage("problem: the disk fails").Len() != 1 {
		t.Error("one kind keeps another out of the log")
	}
}

func TestAGrowingLossIsLoggedAgain(t *testing.T) {
	w, counts := watch(), []string{}
	for second := range uint64(200) {
		w.after(time.Second, func(s *scene) {
			s.ledger.Add(loss.Drop{
				Reason: loss.QueueFull, Owner: loss.Owner{Kind: loss.Queue, Name: "jobs"}, Count: min(1+second, 42),
			}, s.now)
		})
	}
	for _, line := range w.logs.All() {
		counts = append(counts, strings.Fields(fmt.Sprint(line.ContextMap()["detail"]))[3])
	}
	if want := []string{"1", "11", "21", "41", "42"}; !slices.Equal(counts, want) {
		t.Errorf("the log has the counts %v, want %v", counts, want)
	}
}

// TestAStuckApplierHidesNoProblem makes the reading of the queues hang.
func TestAStuckApplierHidesNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		var stuck atomic.Bool
		m := NewMonitor(func() Status {
			s := healthy(time.Now())
			if s.Node.Machine.WorkQueues = 1; stuck.Load() {
				faults()["disk_fails"](s)
			}
			return s.Status
		}, func() ([]replica.QueueView, error) {
			stuck.Store(true)
			<-t.Context().Done()
			return nil, node.ErrStopped
		}, zap.New(core))
		go m.Run(t.Context())
		if time.Sleep(time.Minute); logs.FilterMessage("problem: the disk fails").Len() != 1 {
			t.Errorf("the log has %+v", logs.All())
		}
	})
}

func TestManySubjectsAreCounted(t *testing.T) {
	found := texts(watch().after(time.Hour, func(s *scene) {
		for i := range 1000 {
			s.Bridges = append(s.Bridges, bridge.Status{Name: fmt.Sprint(i)})
			s.ledger.Add(loss.Drop{Reason: loss.ClientSlow, Owner: loss.Owner{Name: fmt.Sprint(i)}, Count: 2}, s.now)
		}
	}).Problems)
	if len(found) != maxSubjects+1+loss.MaxOwners+1 ||
		found[maxSubjects] != "no node runs a bridge: 980 more of this kind" ||
		!strings.HasPrefix(found[len(found)-1], "others lost 1968 messages") {
		t.Errorf("found %q", found)
	}
}

func TestManyFullQueuesAreCountedWithoutATextEach(t *testing.T) {
	s := healthy(time.Now())
	s.queue.Live.Waiting, s.queue.Dead.Waiting = 100, 100
	queues := slices.Repeat([]replica.QueueView{s.queue}, 10_000)
	var found []inspect.Problem
	allocations := testing.AllocsPerRun(1, func() {
		found = (&check{Status: &s.Status, queues: queues, now: s.now}).all()
	})
	if !slices.Contains(texts(found), "a queue is full or nearly full: 9980 more of this kind") ||
		int(allocations) > len(queues) {
		t.Errorf("%v allocations for %q", allocations, texts(found))
	}
}

func TestProblemTextsHaveNoEmptyPart(t *testing.T) {
	gap := regexp.MustCompile(`^$|^[ :;,]|[ :;,]$| [ :;,)]|\(\)`)
	for name, fault := range faults() {
		withoutCause := func(s *scene) {
			fault(s)
			s.Bridges[0].Problem = ""
			s.Sources[0].Problem = ""
		}

		w := watch()
		for range 8 {
			for _, p := range w.after(time.Minute, withoutCause).Problems {
				if gap.MatchString(p.Text) {
					t.Errorf("%s: %q", name, p.Text)
				}
			}
		}
	}
}

func TestSmallDiskIsNearlyFullByItsShare(t *testing.T) {
	for _, c := range []struct {
		free, size int64
		want       bool
	}{
		{199 << 20, 200 << 20, false},
		{49 << 20, 200 << 20, true},
		{lowDisk, 1 << 40, false},
		{lowDisk - 1, 1 << 40, true},
		{lowDisk - 1, -1, true},
		{-1, -1, false},
	} {
		disk := SummarizeStore(store.Stats{DiskFree: c.free, DiskSize: c.size})
		if got := disk.nearlyFull(); got != c.want {
			t.Errorf("%d of %d bytes are free: nearly full is %v", c.free, c.size, got)
		}
	}
}
