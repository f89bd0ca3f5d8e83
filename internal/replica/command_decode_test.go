package replica_test

import (
	"bytes"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// commands are one of each shape.
var commands = []command.Command{
	&command.Publish{
		Connection: 1,
		Message:    command.Message{Topic: "t", Payload: []byte("p")},
		Instructions: &command.Instructions{
			If: []command.Condition{
				{Kind: command.IfVersion, Index: 300, Number: 2},
				{Kind: command.IfClaim, Topic: "n", Token: 7},
			},
			Once:  "id",
			Quiet: true,
		},
	},
	&command.Publish{Connection: 1, Message: command.Message{Topic: "t", Payload: []byte("p")}},
	&command.Publish{Connection: 1 << 40, Message: command.Message{
		Topic: "a/b/c", QoS: 2, Retain: true, HasExpiry: true, Expiry: 1<<32 - 1,
		Properties: []byte{1, 1, 3, 0, 1, 'x'}, Payload: bytes.Repeat([]byte("z"), 300),
	}},
	&command.Publish{Connection: 3, Message: command.Message{Topic: "empty", QoS: 1, Payload: []byte{}}},
	&command.Connect{Connection: 2, ClientID: "ключ"},
	&command.Connect{Connection: 2, ClientID: "c", Will: &command.Message{Topic: "w", Payload: []byte("gone")}},
	&command.Connect{
		Connection: 2, ClientID: "c", Clean: true, Expiry: command.Never,
		Will: &command.Message{Topic: "w", Payload: []byte("gone")}, WillDelay: 7,
	},
	&command.End{Connection: 9},
	&command.End{Connection: 9, PublishWill: true, HasExpiry: true, Expiry: 1 << 31},
	&command.End{Connection: 9, HasUnsent: true, Unsent: 1 << 40},
	&command.Publish{
		Connection: 1, PacketID: 65535, Message: command.Message{Topic: "t", QoS: 2, Payload: []byte("p")},
	},
	&command.Release{Connection: 1, PacketID: 1},
	&command.Subscribe{Connection: 1, ID: 268_435_455, Subscriptions: []command.Subscription{
		{Filter: "a/+/#", QoS: 1, NoLocal: true, RetainAsPublished: true, RetainHandling: 2},
		{Filter: "$share/g/a/#", QoS: 2, RetainHandling: 1},
	}},
	&command.Unsubscribe{Connection: 1, Filters: []string{"a/+/#", "$share/g/a/#"}},
	&command.Unsubscribe{Connection: 1, Filters: []string{"$share/g/a/#"}, HasUnsent: true, Unsent: 1 << 40},
	&command.Ack{Connection: 1, Received: []uint64{0, 1, 300}},
	&command.Ack{Connection: 1, Received: []uint64{5}, Done: []uint64{4, 1<<64 - 2}},
	&command.Tick{},
	&command.Before{Deadline: 1 << 60, Command: &command.Disconnect{ClientID: "c"}},
	&command.Publish{Connection: 1, Arrived: 1 << 60, Expected: 1 << 59, Message: parseMessage("t:p:expiry=3")},
	&command.Ban{Target: target(command.BanClient, "ключ"), Seconds: 1<<32 - 1, Reason: "sends nonsense"},
	&command.Ban{Target: target(command.BanUser, "alice")},
	&command.Ban{Target: target(command.BanAddress, "192.0.2.7"), Seconds: 3600},
	&command.Unban{Target: target(command.BanAddress, "2001:db8::/32")},
	&command.Disconnect{ClientID: "device"},
	&command.Disconnect{ClientID: "device", EndSession: true},
	&command.Replay{Connection: 3, Index: 1 << 40},
	&command.Put{Key: "user/ключ", Value: []byte("a value"), If: command.Always},
	&command.Put{Key: "user/" + strings.Repeat("a", command.MaxEntryKey-5), Value: make([]byte, command.MaxEntryValue)},
	&command.Put{Key: "user/a", Value: []byte{}, If: 1 << 40},
	&command.Suspect{Member: 255, Incarnation: 1 << 40},
	&command.Suspect{Incarnation: 1, Withdraw: true},
}

// sharesSetup gives a machine at level.Highest a record of each feature. Node 0 submits
// the commands.
var sharesSetup = []command.Command{
	&command.SetBridges{Specs: []command.BridgeSpec{{Name: "b", Sends: true, Filters: []string{"t"}}}},
	&command.SteerBridge{Name: "b", Action: command.Claim},
	&command.SetQueue{Name: "q", Filter: "t", Settings: command.QueueSettings{Messages: 2}, AtLimit: command.RefuseNew},
	quotaOf("ann", 0, 2000),
	&command.Connect{
		Connection: 1,
		ClientID:   "c",
		User:       "ann",
		Bound:      true,
		Expiry:     9,
		Will:       &command.Message{Topic: "w", Retain: true},
		WillInstructions: &command.Instructions{
			If: []command.Condition{{Kind: command.IfAbsent}}, Timer: &command.Timer{Delay: time.Second},
		},
	},
	&command.Subscribe{
		Connection: 1, Subscriptions: []command.Subscription{{Filter: "#", QoS: 1, Order: true, Sender: true}},
	},
	claimOf(1, command.Lease{Length: time.Second, Fixed: true}, "n"),
	claimOf(1, command.Lease{Key: command.HashKey("key"), Hasty: true}, "n"),
	&command.ForgetClaims{Connection: 1},
	&command.Connect{Connection: 7, ClientID: "late", Mark: &command.Mark{Index: 2, Time: 3}},
	&command.Connect{
		Connection: 8, ClientID: "checked", Will: &command.Message{Topic: "t", Payload: []byte("p")},
		WillCheck: &command.WillCheck{
			Topic: "u", Retain: true, SentUser: "s", NormalUser: "n", ByFile: true, Source: "m", Files: 7, Hidden: true,
		},
		WillRules: &command.RulesVersion{Index: 300},
	},
	&command.CheckWill{Connection: 1, Check: command.WillCheck{Topic: "t", ByFile: true, Files: 7}},
	&command.DropWill{ClientID: "checked", Index: 500},
	&command.HangUp{Connection: 7},
	&command.End{Connection: 7},
	&command.Connect{Connection: 6, ClientID: "late", Mark: &command.Mark{Queued: true, Gone: true}},
	&command.Publish{Connection: 1, Message: command.Message{Topic: "t", Payload: []byte("p"), QoS: 1, Retain: true}},
	&command.Publish{Connection: 1, Message: command.Message{Topic: "t"}, Instructions: &command.Instructions{
		Once: "first", Timer: &command.Timer{Name: "n", Delay: time.Second, Address: netip.MustParseAddr("192.0.2.7")},
	}},
}

var fuzzSeeds = slices.Concat(commands, sharesSetup, []command.Command{
	&command.AskLimits{Values: limit.Values{limit.Sessions: 10, limit.WaitingBytes: 5 << 30}},
	&command.OfferMemory{Bytes: limit.MaxStateBytes},
	&command.RemoveSession{ClientID: "c", Connect: 5},
	&command.DropWill{ClientID: "late", Index: 500, Visitor: 6},
	&command.Connect{
		Connection: 9, ClientID: "contested", Will: &command.Message{Topic: "t", Payload: []byte("p")},
		WillRules: &command.RulesVersion{Everyone: true},
	},
	keepNewest("ann"),
	&command.ReleaseClaim{Name: "x"},
	&command.ReportClock{Time: 1e18, Answers: 9},
	&command.SetTime{},
	&command.SetMarks{Marks: []command.UserMark{{Name: "door", Member: 2, Value: "{}"}}},
	&command.Restored{Index: 7, Time: 1e18},
	&command.Publish{Connection: 1, Message: command.Message{Topic: "t"}, Instructions: &command.Instructions{
		Timer: &command.Timer{Delay: time.Second, At: 1e18, NormalUser: "u"},
	}},
	&command.FreePacketID{ClientID: "c", KeptID: command.KeptID{Session: 5, PacketID: 300}, Checksum: 7},
	&command.CancelTimer{ID: 1},
	&command.CancelTimer{ID: 1, WillOf: "c"},
	&command.Publish{Connection: 1, Message: command.Message{Topic: "t"}, Instructions: &command.Instructions{
		Timer: &command.Timer{Name: "n", Cancel: true},
	}},
	&command.End{Connection: 1, Closure: &command.Closure{ByClient: true, Silence: time.Second}},
	&command.Import{
		Name:    "b",
		Term:    2,
		Refresh: 1,
		Since:   9,
		Message: command.Message{Topic: "t", Payload: []byte("q"), Retain: true},
	},
	&command.Import{Name: "b", Term: 2, Tracked: 7, IfChanged: true, Message: command.Message{Topic: "t"}},
	&command.Resend{Name: "b", ID: "1", Message: command.Message{Topic: "t"}},
	&command.Publish{
		Connection:   1,
		Message:      command.Message{Topic: "t", Payload: []byte("p"), Retain: true},
		Instructions: &command.Instructions{Until: untilConnection},
	},
	&command.Publish{
		Connection:   1,
		Message:      command.Message{Topic: "t", Payload: []byte("p"), Retain: true},
		Instructions: &command.Instructions{More: []command.Message{{Topic: "u", Payload: []byte("q")}}},
	},
	&command.FailJob{Connection: 1, Why: command.JobLate},
	&command.SteerWorker{Connection: 1, Filter: "$queue/q/t"},
	&command.SteerWorker{Connection: 1, Filter: "$share/g/t", Rejoin: true},
	&command.TakeBacklog{Connection: 1, Filter: byTopic, Deliveries: []command.HeldDelivery{{Member: 2, Number: 3}}},
	&command.RepairQueue{Name: "q", Resend: true},
	fragmentOf(encodedPublish(9), 0, 4),
	&command.Piece{Total: command.PieceSize + 1, Number: 1, Data: []byte{1}},
})

// checksSetup follows sharesSetup. It leaves a vote on rules, unordered topics, a keyed group, a kept
// job and a backlog.
func checksSetup(t testing.TB) []command.Command {
	backlog := useHistory("bob")
	backlog.Limits[limit.PoolWaiting] = 0

	return []command.Command{
		&command.AskTrust{Rules: testbedRules(t)},
		&command.Put{Key: command.UnorderedKey, Value: []byte("a/#\x00b"), If: command.Always},
		subscription(1, byClient),
		connectAs(10, "ann", "worker"),
		keeping(10),
		&command.End{Connection: 10, Interrupted: true},
		backlog,
		connectAs(11, "bob", "sleeper"),
		&command.Subscribe{
			Connection: 11, Subscriptions: []command.Subscription{{Filter: "u", QoS: 1, Order: true, Snapshot: true}},
		},
		&command.Publish{Connection: 1, Message: command.Message{Topic: "u", QoS: 1}},
	}
}

// afterSharesSetup returns the records of a machine that has applied sharesSetup, and any more commands.
func afterSharesSetup(t testing.TB, more ...command.Command) records {
	m, disk := replica.New(2, limit.Defaults), records{}
	m.Raise(level.Highest)
	for i, cmd := range slices.Concat(sharesSetup, more) {
		var res effect.Result
		m.Apply(second, 0, cmd.Append(command.Header{Incarnation: 1, Number: uint64(i)}.Append(nil)), &res)
		if res.Outcome != effect.Applied {
			t.Fatalf("%+v: outcome %v", cmd, res.Outcome)
		}
	}
	if err := disk.flush(m); err != nil {
		t.Fatal(err)
	}
	return disk
}

// target is a ban's target in its one form.
func target(kind command.BanKind, value string) command.BanTarget {
	t, err := command.NewBanTarget(kind, value)
	if err != nil {
		panic(err)
	}
	return t
}

func TestDecodeReadsWhatAppendWrote(t *testing.T) {
	for _, cmd := range commands {
		b := cmd.Append(nil)
		got, err := command.Decode(b)
		if err != nil {
			t.Errorf("%+v: %v", cmd, err)
			continue
		}
		clear(b)
		if !reflect.DeepEqual(got, cmd) {
			t.Errorf("got %+v, want %+v", got, cmd)
		}
	}
}

// FuzzDecode: what decodes is what Append makes of it, byte by byte, and nothing else.
func FuzzDecode(f *testing.F) {
	for _, cmd := range slices.Concat(followerSeeds, fuzzSeeds, checksSetup(f)) {
		f.Add(cmd.Append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		cmd, err := command.Decode(b)
		if err != nil {
			if !errors.Is(err, command.ErrMalformed) {
				t.Fatalf("unexpected error: %v", err)
			}
			return
		}
		if got := cmd.Append(nil); !bytes.Equal(got, b) {
			t.Fatalf("%x decodes to %+v, which is %x", b, cmd, got)
		}
	})
}

// FuzzApply: no transaction, however hostile, upsets a machine or sets two machines apart.
func FuzzApply(f *testing.F) {
	for i, cmd := range slices.Concat(fuzzSeeds, checksSetup(f)) {
		f.Add(byte(i), cmd.Append(command.Header{Incarnation: 2}.Append(nil)))
		f.Add(byte(0), cmd.Append(command.Header{Incarnation: 1, Number: 3}.Append(nil)))
	}
	f.Fuzz(func(t *testing.T, node byte, tx []byte) {
		if cmd, err := command.Decode(tx[min(len(tx), 2):]); err == nil { // the header of a seed has two bytes
			applyAtShares(t, int(node%3), cmd)
		}
		a, b := replica.New(3, scriptLimits), replica.New(3, scriptLimits)
		var ra, rb effect.Result
		for i, cmd := range []command.Command{
			&command.Connect{
				Connection: 1, ClientID: "c", Expiry: 1,
				Will: &command.Message{Topic: "w", Payload: []byte("gone")}, WillDelay: 1,
			},
			&command.Subscribe{Connection: 1, Subscriptions: []command.Subscription{
				{Filter: "#", QoS: 2}, {Filter: "$share/g/#", QoS: 1},
			}},
			&command.Publish{Connection: 1, PacketID: 1, Message: command.Message{Topic: "t", QoS: 2}},
			nil,
			&command.Publish{Connection: 1, Message: command.Message{Topic: "t", Payload: []byte("p"), Retain: true}},
			&command.End{Connection: 1, PublishWill: true},
			&command.Tick{},
			&command.Connect{Connection: 2, ClientID: "c", Expiry: 1},
		} {
			bytes := tx
			if cmd != nil {
				bytes = cmd.Append(command.Header{Incarnation: 1, Number: uint64(i)}.Append(nil))
			}
			a.Apply(int64(i)*second/2, int(node%3), bytes, &ra)
			b.Apply(int64(i)*second/2, int(node%3), append([]byte(nil), bytes...), &rb)
			if show(&ra) != show(&rb) || a.Digest() != b.Digest() {
				t.Fatalf("two machines differ: %s%s", show(&ra), show(&rb))
			}
		}
	})
}

// applyAtShares applies a command after both setups, and lets leases and timers run out. The state
// must reload to the same hash throughout.
func applyAtShares(t *testing.T, node int, cmd command.Command) {
	m := newReloaded(t, level.Highest, limit.Defaults)
	setups := slices.Concat(sharesSetup, checksSetup(t))
	m.every = uint64(len(setups))
	for _, setup := range setups {
		m.apply(0, setup)
	}
	m.every = 1
	m.apply(node, cmd)
	for _, later := range []command.Command{
		&command.End{Connection: 1, PublishWill: true}, &command.Tick{}, &command.Tick{},
	} {
		m.now += 5 * second
		m.apply(0, later)
	}
}

// newPublisher returns a machine of one node with one connection, and a function that applies a
// PUBLISH of it.
func newPublisher(payload []byte) (publish func() effect.Outcome) {
	m := replica.New(1, limit.Defaults)
	var res effect.Result
	h := command.Header{Incarnation: 1}
	m.Apply(1, 0, (&command.Connect{Connection: 1, ClientID: "c"}).Append(h.Append(nil)), &res)
	message := command.Message{Topic: "some/topic/here", Payload: payload}
	cmd := (&command.Publish{Connection: 1, Message: message}).Append(nil)
	var tx []byte
	return func() effect.Outcome {
		h.Number++
		tx = append(h.Append(tx[:0]), cmd...)
		m.Apply(1, 0, tx, &res)
		return res.Outcome
	}
}

// TestPublishAllocatesLittle: the command and its bytes, and no more for a topic that was
// seen before.
func TestPublishAllocatesLittle(t *testing.T) {
	publish := newPublisher([]byte("payload"))
	allocs := testing.AllocsPerRun(100, func() {
		if o := publish(); o != effect.Applied {
			t.Fatal(o)
		}
	})
	if allocs > 2 {
		t.Errorf("%v allocations", allocs)
	}
}

func BenchmarkApplyPublish(b *testing.B) {
	publish := newPublisher(make([]byte, 64))
	b.ReportAllocs()
	for b.Loop() {
		publish()
	}
}
