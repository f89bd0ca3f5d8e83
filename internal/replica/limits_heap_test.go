package replica_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// filler returns member 0's next command of a series that stores as much as it can. A command that
// removes something follows the one that adds it, and must leave nothing uncounted behind.
type filler func(p *priced, i int) command.Command

func padded(i, length int) string { return fmt.Sprintf("%0*d", length, i) }

func banOf(i int) *command.Ban {
	return &command.Ban{Target: command.BanTarget{Kind: command.BanUser, Value: padded(i, 500)}}
}

func publishOf(name string, retain bool, in *command.Instructions) *command.Publish {
	msg := command.Message{Topic: name, Payload: []byte("x"), QoS: 1, Retain: retain}
	return &command.Publish{Connection: 1, Message: msg, Instructions: in}
}

// deviceOf returns the CONNECT of a persistent session on connection 2.
func deviceOf(i int) *command.Connect {
	return &command.Connect{Connection: 2, ClientID: fmt.Sprint(i), Expiry: 3600}
}

func withDelayedWill(c *command.Connect) *command.Connect {
	c.Will = &command.Message{Topic: "w", Payload: make([]byte, 1700)}
	c.WillDelay = 3600
	return c
}

var deviceFails = &command.End{Connection: 2, PublishWill: true}

// then submits all commands but the last, which it returns.
func (p *priced) then(commands ...command.Command) command.Command {
	for _, cmd := range commands[:len(commands)-1] {
		p.try(0, cmd)
	}
	return commands[len(commands)-1]
}

// anyBridge returns one of many bridges that member 0 owns, and makes them if i is 0.
func (p *priced) anyBridge(i int) bridges.Bridge {
	if i == 0 {
		set := &command.SetBridges{}
		for _, name := range series(command.MaxBridges, "b%03d") {
			set.Specs = append(set.Specs, command.BridgeSpec{Name: name})
		}
		p.must(0, set)
		for _, spec := range set.Specs {
			p.must(0, &command.SteerBridge{Name: spec.Name, Action: command.Claim})
		}
	}
	return p.Bridges().All[i%command.MaxBridges]
}

var inAnHour = &command.Instructions{Timer: &command.Timer{Delay: time.Hour}}

// fillers has a row for each kind of thing that a command stores. Its name begins with the command.
var fillers = map[string]filler{
	"Connect with long names": func(_ *priced, i int) command.Command {
		return &command.Connect{Connection: uint64(2 + i), ClientID: padded(i, 256), User: padded(i, 256)}
	},
	"Connect of visitors": func(p *priced, i int) command.Command {
		if i == 0 {
			p.must(1, &command.Connect{Connection: 1, ClientID: "c", Mark: &command.Mark{Index: p.Index()}})
		}
		return &command.Connect{Connection: uint64(2 + i), ClientID: "c", Mark: &command.Mark{Gone: true}}
	},
	"Connect resumes with a will": func(p *priced, i int) command.Command {
		for n := 0; i == 0 && p.try(0, deviceOf(n)) == effect.Applied; n++ {
			p.must(0, deviceFails)
		}
		return p.then(deviceFails, withDelayedWill(deviceOf(i)))
	},
	"End leaves sessions": func(p *priced, i int) command.Command { return p.then(deviceOf(i), deviceFails) },
	"HangUp of clients that depart": func(p *priced, i int) command.Command {
		c := &command.Connect{Connection: 2, ClientID: fmt.Sprint(i), Mark: &command.Mark{Index: p.Index()}}
		return p.then(deviceFails, c, &command.HangUp{Connection: 2})
	},
	"Disconnect": func(p *priced, i int) command.Command {
		return p.then(deviceOf(i), &command.Disconnect{ClientID: fmt.Sprint(i), EndSession: true})
	},
	"RemoveSession": func(p *priced, i int) command.Command {
		p.must(0, p.then(deviceOf(i), deviceFails))
		s, _ := p.ViewSession(fmt.Sprint(i))
		return &command.RemoveSession{ClientID: fmt.Sprint(i), Connect: s.Connect}
	},
	"CheckWill": func(p *priced, i int) command.Command {
		c := withDelayedWill(deviceOf(i))
		check := &command.CheckWill{Connection: c.Connection, Check: command.WillCheck{Topic: padded(i, 1000)}}
		return p.then(deviceFails, c, check)
	},
	"DropWill": func(p *priced, i int) command.Command {
		drop := &command.DropWill{ClientID: fmt.Sprint(i), Index: math.MaxInt64}
		return p.then(withDelayedWill(deviceOf(i)), deviceFails, drop)
	},

	"Publish retains": func(_ *priced, i int) command.Command { return publishOf(fmt.Sprint(i), true, nil) },
	"Publish retains for many users": func(p *priced, i int) command.Command {
		c := &command.Connect{Connection: 1, ClientID: "c", User: padded(i, 128)}
		return p.then(&command.End{Connection: 1}, c, publishOf(fmt.Sprint(i), true, nil))
	},
	"Publish of owned values": func(_ *priced, i int) command.Command {
		return ownedValue(1, fmt.Sprint(i), untilAfter(time.Hour))
	},
	"Publish of timers": func(*priced, int) command.Command { return publishOf("t", false, inAnHour) },
	"Publish of IDs": func(_ *priced, i int) command.Command {
		return publishOf("t", false, &command.Instructions{Once: padded(i, command.MaxOnce)})
	},
	"Publish of deliveries": func(p *priced, _ int) command.Command { return p.then(subscription(1, "t"), news()) },
	"Publish of jobs": func(p *priced, _ int) command.Command {
		return p.then(&command.SetQueue{Name: "q", Filter: "t"}, news())
	},
	"Publish without Release": func(p *priced, i int) command.Command {
		msg := command.Message{Topic: "t", QoS: 2}
		cmd := &command.Publish{Connection: 2, PacketID: uint16(1 + i%5*256), Message: msg}
		return p.then(deviceFails, deviceOf(i/5), cmd)
	},
	"Publish with checksums": func(p *priced, i int) command.Command {
		msg := command.Message{Topic: "t", QoS: 2}
		cmd := &command.Publish{Connection: 2, PacketID: uint16(1 + i%33), Checksum: 1, Message: msg}
		return p.then(deviceFails, deviceOf(i/33), cmd)
	},
	"FreePacketID": func(p *priced, i int) command.Command {
		cmd := &command.Publish{Connection: 1, PacketID: uint16(1 + i), Message: command.Message{Topic: "t", QoS: 2}}
		if held := p.OldPacketIDs(p.Index()); held != nil {
			return p.then(cmd, held[0])
		}
		return p.then(cmd, &command.FreePacketID{ClientID: "absent", KeptID: command.KeptID{PacketID: 1}})
	},
	"Release": func(p *priced, i int) command.Command {
		cmd := &command.Publish{Connection: 1, PacketID: uint16(1 + i), Message: command.Message{Topic: "t", QoS: 2}}
		return p.then(cmd, &command.Release{Connection: 1, PacketID: cmd.PacketID})
	},
	"Ack": func(p *priced, i int) command.Command {
		return p.then(subscription(1, "t"), news(), &command.Ack{Connection: 1, Done: []uint64{uint64(i)}})
	},
	"CancelTimer": func(p *priced, i int) command.Command {
		return p.then(publishOf("t", false, inAnHour), &command.CancelTimer{ID: uint64(1 + i)})
	},

	"Subscribe": func(_ *priced, i int) command.Command { return subscription(1, fmt.Sprint(i, "/a/+/b")) },
	"Subscribe to groups": func(_ *priced, i int) command.Command {
		return subscription(1, fmt.Sprintf("$share/g/%d", i))
	},
	"Subscribe to queues": func(_ *priced, i int) command.Command {
		return subscription(1, fmt.Sprintf("$queue/%d/t", i))
	},
	"Subscribe to claims": func(_ *priced, i int) command.Command {
		return subscription(1, fmt.Sprint("$foxmq/claim/", i))
	},
	"Unsubscribe": func(p *priced, i int) command.Command {
		filter := padded(i, 500)
		return p.then(subscription(1, filter), &command.Unsubscribe{Connection: 1, Filters: []string{filter}})
	},
	"ReleaseClaim": func(p *priced, i int) command.Command {
		name := fmt.Sprint(i)
		claim := subscription(2, "$foxmq/claim/"+name)
		return p.then(deviceOf(i), claim, deviceFails, &command.ReleaseClaim{Name: name})
	},
	"ForgetClaims": func(p *priced, i int) command.Command {
		names := subscription(1, fmt.Sprint("$foxmq/claim/", i))
		names.Lease = nil
		return p.then(names, &command.ForgetClaims{Connection: 1})
	},
	"Subscribe indexes retained messages": func(p *priced, i int) command.Command {
		const levels = 9 // enough for every column of the index
		p.try(0, publishOf(fmt.Sprint(i, strings.Repeat("/", levels-1)), true, nil))
		plus := 1 + i%(levels-1)
		byLevel := strings.Repeat("+/", plus) + "x" + strings.Repeat("/+", levels-1-plus)
		return subscription(1, byLevel, "+/+")
	},
	"Replay": func(p *priced, i int) command.Command {
		if i == 0 {
			p.retain(1100, "r/%d")
		}
		p.try(0, p.then(deviceFails, deviceOf(min(i, 50)), subscription(2, "#")))
		return &command.Replay{Connection: 2, Index: p.Index()}
	},
	"Recall parks messages": func(p *priced, i int) command.Command {
		large := publishOf(fmt.Sprint(i-1), false, nil)
		large.Message.Payload = make([]byte, 20_000)
		reads := subscription(2, fmt.Sprint(i))
		reads.From = &command.Start{}

		p.try(0, p.then(large, deviceFails, deviceOf(i), reads))
		return &command.Recall{Connection: 2, Version: p.Index(), Near: true}
	},

	"SetQueue": func(_ *priced, i int) command.Command { return &command.SetQueue{Name: fmt.Sprint(i), Filter: "t"} },
	"RemoveQueue leaves workers": func(p *priced, i int) command.Command {
		return p.then(subscription(1, fmt.Sprintf("$queue/%d/t", i)), &command.RemoveQueue{Name: fmt.Sprint(i)})
	},
	"RepairQueue": func(p *priced, _ int) command.Command {
		return p.then(&command.SetQueue{Name: "q", Filter: "t"}, news(), &command.RepairQueue{Name: "q"})
	},
	"FailJob": func(p *priced, i int) command.Command {
		fail := &command.FailJob{Connection: 1, Number: uint64(i), Why: command.JobLate}
		return p.then(subscription(1, "$queue/q/t"), news(), fail)
	},
	"SteerWorker suspends the first workers": func(p *priced, i int) command.Command {
		if i == 0 {
			for _, name := range series(100, "%d") {
				p.must(0, &command.SetQueue{Name: name, Filter: "t"})
			}
			p.must(0, news())
			p.sleepers(200, "u")
		}
		filter := fmt.Sprintf("$queue/%d/t", i%100)
		c := &command.Connect{Connection: 2, ClientID: fmt.Sprint("client", 1+i/100), User: "crowd", Expiry: 60}
		return p.then(deviceFails, c, subscription(2, filter), &command.SteerWorker{Connection: 2, Filter: filter})
	},

	"SetMarks": func(_ *priced, i int) command.Command {
		return &command.SetMarks{Marks: []command.UserMark{{Name: fmt.Sprint(i), Value: "{}"}}}
	},
	"SetQuota": func(_ *priced, i int) command.Command { return &command.SetQuota{User: padded(i, 128)} },
	"Ban":      func(_ *priced, i int) command.Command { return banOf(i) },
	"Unban": func(p *priced, i int) command.Command {
		return p.then(banOf(i), &command.Unban{Target: banOf(i).Target})
	},
	"Put of users": func(_ *priced, i int) command.Command {
		return &command.Put{Key: fmt.Sprint("user/", i), Value: []byte("{}")}
	},
	"Put of ceilings": func(p *priced, i int) command.Command {
		user := &command.Put{Key: fmt.Sprint("user/", i), Value: []byte("{}")}
		return p.then(user, &command.Put{Key: fmt.Sprint("gone/", i), Value: make([]byte, 999), If: command.Always})
	},
	"Put of erasures": func(_ *priced, i int) command.Command {
		return &command.Put{Key: fmt.Sprint("erased/1.", i), Value: []byte{1}}
	},

	"SetBridges": func(_ *priced, i int) command.Command {
		cmd := &command.SetBridges{}
		for _, name := range series(min(1+i, 20), "b%03d") {
			filters := series(20, name+"%d"+strings.Repeat("/", 60))
			cmd.Specs = append(cmd.Specs, command.BridgeSpec{Name: name, Sends: true, Filters: filters})
		}
		return cmd
	},
	"SteerBridge leaves notes": func(p *priced, i int) command.Command {
		b := p.anyBridge(i)
		return &command.SteerBridge{Name: b.Name, Term: b.Term, Action: command.Remember, Note: padded(i, 100_000)}
	},
	"Import from many sources": func(p *priced, i int) command.Command {
		b := p.anyBridge(i)
		return &command.Import{Name: b.Name, Term: b.Term, Source: padded(i, 500), Message: news().Message}
	},
	"Import of tracked values": func(p *priced, i int) command.Command {
		b := p.anyBridge(i)
		message := publishOf("t", false, nil).Message
		return &command.Import{Name: b.Name, Term: b.Term, Tracked: uint64(i + 1), Message: message}
	},
	"Import of values that a client deletes": func(p *priced, i int) command.Command {
		b := p.anyBridge(i)
		p.try(0, &command.Publish{Connection: 1, Message: command.Message{Topic: fmt.Sprint(i - 1), Retain: true}})
		return &command.Import{Name: b.Name, Term: b.Term, Message: publishOf(fmt.Sprint(i), true, nil).Message}
	},
	"Resend": func(p *priced, i int) command.Command {
		cmd := &command.Resend{Name: fmt.Sprint(i), ID: "0", Message: publishOf(fmt.Sprint(i), true, nil).Message}
		return p.then(publishOf(bridges.RefusedTopics(cmd.Name)+"0", true, nil), cmd)
	},

	"Invite": func(_ *priced, i int) command.Command { return &command.Invite{Key: madeUpKey(uint64(i))} },
	"Revoke": func(p *priced, i int) command.Command {
		key := madeUpKey(uint64(i))
		return p.then(&command.Invite{Key: key}, &command.Revoke{Invitation: key})
	},
	"Admit": func(p *priced, i int) command.Command {
		return p.then(invitationOf(0, 0), admissionOf(0, madeUpKey(uint64(i))))
	},
	"RemoveFollower": func(p *priced, i int) command.Command {
		key := madeUpKey(uint64(i % 1000))
		return p.then(invitationOf(0, 0), admissionOf(0, key), &command.RemoveFollower{Key: key})
	},
}

// withoutFiller says why no series of a command can fill the memory.
var withoutFiller = map[string]string{
	"Tick":          "stores nothing",
	"Before":        "wraps another command",
	"Rise":          "replaces the level",
	"AskLimits":     "replaces a member's values",
	"ReportClock":   "replaces a member's report, and adds to a list with a bound",
	"SetTime":       "replaces the operator's request",
	"Restored":      "replaces the last restore",
	"OfferMemory":   "replaces a member's offer",
	"CaughtUp":      "replaces a member's answer",
	"Approve":       "replaces a member's vote",
	"Confirm":       "adds one promise for each joiner",
	"Suspect":       "adds one number for each pair of nodes",
	"TakeBacklog":   "moves deliveries from one session to another, as the end of a connection does",
	"StartFollower": "replaces a follower's incarnation",
	"StopFollower":  "ends a follower's incarnation",
	"NameFollower":  "adds one short name for each follower",
	"AskTrust":      "see TestVotesOnTheRulesHaveTheirOwnBound",
	"Piece":         "see TestUnfinishedCommandsHaveTheirOwnBound",
	"Fragment":      "see TestUnfinishedCommandsHaveTheirOwnBound",
	"Part":          "see TestUnfinishedCommandsHaveTheirOwnBound",
}

func TestEveryCommandHasAFiller(t *testing.T) {
	missing := map[string]bool{}
	files, _ := filepath.Glob("command/*.go")
	implements := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*([A-Z]\w*)\) Append\(`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range implements.FindAllStringSubmatch(string(source), -1) {
			missing[match[1]] = withoutFiller[match[1]] == ""
		}
	}

	for name := range fillers {
		command := strings.Fields(name)[0]
		if _, found := missing[command]; !found {
			t.Errorf("the source has no command %s", command)
		}
		missing[command] = false
	}
	for command, lacks := range missing {
		if lacks {
			t.Errorf("%s has no row in fillers; count what it stores in CountedBytes, and add one", command)
		}
	}
}

// liveBytes returns the live heap once the machine's changes are flushed.
func (p *priced) liveBytes() int64 {
	p.Flush(func(_, _ []byte) {})
	p.res = effect.Result{}

	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	runtime.KeepAlive(p)
	return int64(stats.HeapAlloc)
}

// A small memory bound, and the spare memory above it.
const (
	tightBound = 2 << 20
	tightSpare = 4 << 20
)

func (p *priced) offer(bytes int64) {
	for member := range 4 {
		p.must(member, &command.OfferMemory{Bytes: bytes})
	}
}

// fill runs a filler until the counted bytes stop growing.
func (p *priced) fill(name string) {
	applied := false
	var most int64
	for i, grewAt := 0, 0; i < grewAt+500; i++ {
		cmd := fillers[name](p, i)
		named := reflect.TypeOf(cmd).Elem().Name() == strings.Fields(name)[0]
		if p.try(0, cmd) == effect.Applied && named {
			applied = true
		}

		if p.CountedBytes() > most {
			most = p.CountedBytes()
			grewAt = i
		}
		if most > tightBound+tightSpare {
			p.t.Fatalf("%d bytes are counted, more than the bound and the spare memory", most)
		}
	}
	if !applied {
		p.t.Fatal("the command never takes effect")
	}
}

// The members' offers rely on an item taking at most twice its price.
func TestNothingOutgrowsTheMemoryBound(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds, and the race detector takes memory of its own")
	}

	for name := range fillers {
		t.Run(name, func(t *testing.T) {
			p := newPriced(t)
			p.offer(tightBound)
			before := p.liveBytes()
			p.fill(name)

			const buffers = 64 << 10
			live := p.liveBytes() - before
			t.Logf("%d KiB are counted, and %d KiB are live", p.CountedBytes()>>10, live>>10)
			if live > 2*p.CountedBytes()+buffers {
				t.Error("the state takes more than twice its counted bytes")
			}
			p.must(1, &command.Connect{Connection: 9, ClientID: "$foxmq/operator"})
		})
	}
}
