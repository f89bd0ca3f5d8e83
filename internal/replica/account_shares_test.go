package replica_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// town is a machine with small pools, and clients of several users.
type town struct {
	*reloaded
	drops     []loss.Drop
	rounds    int  // of flood
	unchecked bool // do leaves out the twin and the audit, which are slow in a large state
}

func newTown(t *testing.T, level int, change func(*limit.Limits)) *town {
	limits := limit.Defaults
	change(&limits)
	w := &town{reloaded: newReloaded(t, level, limits), rounds: 80}
	w.every = 37
	return w
}

func (w *town) do(cmd command.Command) *effect.Result {
	w.t.Helper()
	res := &effect.Result{}
	if w.unchecked {
		w.Apply(w.now, 0, cmd.Append(w.headers[0].Append(nil)), res)
		w.headers[0].Number++
	} else {
		res = w.apply(0, cmd)
	}
	w.drops = append(w.drops, res.Drops...)
	return res
}

// lost returns how much was dropped or refused for a reason, of owners whose description has
// the text.
func (w *town) lost(reason loss.Reason, owner string) (n uint64) {
	for _, d := range w.drops {
		if d.Reason == reason && strings.Contains(d.Owner.String(), owner) {
			n += d.Count
		}
	}
	return n
}

func (w *town) holds(user string, p limit.Pool) int64 {
	return w.ViewAccount(account.UserNamed(user)).Held[p]
}

// visitor is a connection of a town.
type visitor struct {
	*town
	id       string
	number   uint64
	admitted bool
	session  *effect.Session
}

// anonymous stands for the user without a name, so that it has topics and queues like the others.
const anonymous = "anonymous"

// enter connects a user. The client ID is a new one unless c has one.
func (w *town) enter(user string, c command.Connect) visitor {
	c.Connection, c.User = w.Index()+1, strings.TrimPrefix(user, anonymous)
	if c.ClientID == "" {
		c.ClientID = fmt.Sprint(user, "-", c.Connection)
	}
	res := w.do(&c)
	v := visitor{town: w, id: c.ClientID, number: c.Connection, admitted: res.Outcome == effect.Applied}
	for _, e := range res.Effects {
		if e.Kind == effect.Connected {
			v.session = e.Session
		}
	}
	return v
}

func (w *town) guest(user string) visitor    { return w.enter(user, command.Connect{}) }
func (w *town) resident(user string) visitor { return w.enter(user, command.Connect{Expiry: 1000}) }

func (v visitor) leave() visitor {
	v.do(&command.End{Connection: v.number, PublishWill: true})
	return v
}

func (v visitor) ask(c command.Subscribe, filter string) bool {
	c.Connection, c.Subscriptions = v.number, []command.Subscription{{Filter: filter, QoS: 1}}
	return slices.ContainsFunc(v.do(&c).Effects, func(e effect.Effect) bool {
		return e.Kind == effect.Subscribed && e.Codes[0] == mqtt.ReasonCode(1)
	})
}

func (v visitor) subscribe(filter string) bool {
	return v.ask(command.Subscribe{
		Queues: &command.QueueTerms{Window: 1000, Settings: command.QueueSettings{Attempts: 1}},
	}, filter)
}

func letter(name string, size int, retain bool) *command.Message {
	return &command.Message{
		Topic: name, Payload: make([]byte, size), QoS: 1, Retain: retain, Direct: strings.HasPrefix(name, "$to/"),
	}
}

func (v visitor) send(m *command.Message) bool {
	return v.do(&command.Publish{Connection: v.number, Message: *m}).Outcome == effect.Applied
}

func (v visitor) publish(name string, size int) bool { return v.send(letter(name, size, false)) }
func (v visitor) retain(name string, size int) bool  { return v.send(letter(name, size, true)) }

func (v visitor) publishOnce(id uint16) bool {
	return v.do(&command.Publish{Connection: v.number, PacketID: id, Message: command.Message{Topic: "once", QoS: 2}}).
		Outcome == effect.Applied
}

// flood calls f often enough to fill any pool of a town, with sizes that get smaller so that no
// room is left over.
func (w *town) flood(f func(i, size int)) {
	for i := range w.rounds {
		f(i, []int{4000, 4000, 500, 1}[4*i/w.rounds])
	}
}

// way is a way in which a user fills a pool.
type way func(w *town, user string)

func bySubscribing(filter string, sleeps bool) way {
	return func(w *town, user string) {
		v := w.resident(user)
		if v.subscribe(strings.ReplaceAll(filter, "%u", user)); sleeps {
			v.leave()
		}
		publisher := w.guest(user)
		w.flood(func(_, size int) { publisher.publish(user+"/t", size) })
	}
}

// bridge starts a bridge, and returns a function that imports a message.
func (w *town) bridge(name string) func(*command.Message) {
	w.do(&command.SetBridges{Specs: []command.BridgeSpec{{Name: name}}})
	w.do(&command.SteerBridge{Name: name, Action: command.Claim})
	term := w.Index()
	return func(m *command.Message) {
		if got := w.do(&command.Import{Name: name, Term: term, Message: *m}).Outcome; got != effect.Applied {
			w.t.Fatalf("an import has the outcome %d", got)
		}
	}
}

var waysToWait = map[string]way{
	"a sleeping session":               bySubscribing("%u/#", true),
	"a client that never acknowledges": bySubscribing("%u/#", false),
	"a shared subscription":            bySubscribing("$share/g/%u/#", true),
	"a queue":                          bySubscribing("$queue/%u/%u/#", true),
	"a worker that never acknowledges": bySubscribing("$queue/%u/%u/#", false),
	"dead letters": func(w *town, user string) {
		v := w.guest(user)
		v.subscribe("$queue/" + user + "/" + user)
		w.flood(func(i, size int) {
			for _, e := range w.do(&command.Publish{Connection: v.number, Message: *letter(user, size, false)}).
				Effects {
				if e.Kind == effect.Assign {
					w.do(&command.Ack{
						Connection: v.number,
						Done:       []uint64{e.Delivery.Number},
						Refused:    []uint64{e.Delivery.Number},
					})
				}
			}
		})
	},
	"messages to itself": func(w *town, user string) {
		to, v := w.resident(user).leave(), w.guest(user)
		w.flood(func(_, size int) { v.publish("$to/"+to.id, size) })
	},
	"messages to the modest user": func(w *town, user string) {
		v := w.guest(user)
		w.flood(func(_, size int) { v.publish("$to/sleeper", size) })
	},
	"wills": func(w *town, user string) {
		v := w.resident(user)
		v.subscribe(user)
		v.leave()
		w.flood(func(_, size int) { w.enter(user, command.Connect{Will: letter(user, size, false)}).leave() })
	},
	"wills to the modest user": func(w *town, user string) {
		w.flood(func(_, size int) { w.enter(user, command.Connect{Will: letter("$to/sleeper", size, false)}).leave() })
	},
	"a bridge": func(w *town, user string) {
		w.resident(user).subscribe(user + "/far")
		take := w.bridge(user)
		w.flood(func(_, size int) { take(letter(user+"/far", size, false)) })
	},
	"retained messages for new subscriptions": func(w *town, user string) {
		v := w.resident(user)
		w.flood(func(i, size int) {
			v.retain(fmt.Sprint(user, "/", i), size)
			v.subscribe(fmt.Sprint(user, "/", i))
		})

		// Retained messages wait for room, so only a new message is dropped and reported.
		v.retain(user+"/0", 1)
	},
	"the history": func(w *town, user string) {
		v := w.resident(user)
		v.ask(command.Subscribe{From: &command.Start{}}, user)
		w.flood(func(_, size int) {
			w.do(&command.Tick{})
			_, version := w.Reading(v.id)
			past := command.Past{
				Position: command.Position{Index: w.Index()}, ClientID: "c", Message: letter(user, size, false),
			}
			w.do(&command.Recall{
				Connection: v.number,
				Version:    version,
				To:         command.Start{Index: w.Index() + 1},
				Messages:   []command.Past{past},
			})
		})
	},
}

// waysThroughTheOperator fill accounts that are not the user's own.
var waysThroughTheOperator = map[string]way{
	"a queue of the operator": func(w *town, user string) {
		w.do(&command.SetQueue{Name: "for-" + user, Filter: user + "/jobs"})
		v := w.guest(user)
		w.flood(func(_, size int) { v.publish(user+"/jobs", size) })
	},
	"wills beyond the limit of a queue that refuses": func(w *town, user string) {
		w.do(&command.SetQueue{
			Name:     "wills-" + user,
			Filter:   user + "/gone",
			AtLimit:  command.RefuseNew,
			Settings: command.QueueSettings{Messages: 1},
		})
		w.flood(func(_, size int) { w.enter(user, command.Connect{Will: letter(user+"/gone", size, false)}).leave() })
	},
}

// together returns one way that takes all the given ones.
func together(lists ...map[string]way) way {
	return func(w *town, user string) {
		for _, ways := range lists {
			for _, name := range slices.Sorted(maps.Keys(ways)) {
				ways[name](w, user)
			}
		}
	}
}

var waysToRetain = map[string]way{
	"publishes": func(w *town, user string) {
		v := w.guest(user)
		w.flood(func(i, size int) { v.retain(fmt.Sprint(user, "/", i), size) })
	},
	"messages that grow": func(w *town, user string) {
		v := w.guest(user)
		w.flood(func(i, _ int) { v.retain(fmt.Sprint(user, "/", i), 1) })
		w.flood(func(i, size int) { v.retain(fmt.Sprint(user, "/", i), size) })
	},
	"wills": func(w *town, user string) {
		w.flood(func(i, size int) {
			w.enter(user, command.Connect{Will: letter(fmt.Sprint(user, "/", i), size, true)}).leave()
		})
	},
	"a bridge": func(w *town, user string) {
		take := w.bridge(user)
		w.flood(func(i, size int) { take(letter(fmt.Sprint(user, "/far/", i), size, true)) })
	},
	"an accomplice that takes them over": func(w *town, user string) {
		v, accomplice := w.guest(user), w.guest("accomplice")
		w.flood(func(i, size int) {
			if name := fmt.Sprint(user, "/", i); v.retain(name, size) {
				accomplice.retain(name, size)
			}
		})
	},
}

func byConnecting(c func(user string, i, size int) command.Connect, leaves bool) way {
	return func(w *town, user string) {
		w.flood(func(i, size int) {
			if v := w.enter(user, c(user, i, size)); leaves {
				v.leave()
			}
		})
	}
}

func byFilters(c command.Subscribe, format string) way {
	return func(w *town, user string) {
		w.flood(func(i, size int) {
			w.resident(user).ask(c,
				strings.NewReplacer("%u", user, "%i", fmt.Sprint(i), "%x",
					strings.Repeat("x", size/2+1)).Replace(format))
		})
	}
}

var asWorker = command.Subscribe{Queues: &command.QueueTerms{Window: 1}}

// waits is the modest use of the pool of deliveries: a message each for a sleeping session, a queue
// and the operator's queue, and one to $to.
func waits(w *town) bool {
	bob := w.guest("bob")
	sent := bob.publish("bob/1", 1) && bob.publish("$to/sleeper", 1)
	mine, _ := w.ViewWorkQueue("bobs")
	operators, _ := w.ViewWorkQueue("operators")
	return sent && mine.Live.Waiting == 1 && operators.Live.Waiting == 1 &&
		w.enter("bob", command.Connect{ClientID: "sleeper", Expiry: 9}).admitted &&
		slices.ContainsFunc(slices.Collect(w.ViewQueue("sleeper")),
			func(d *effect.Delivery) bool { return d.Message.Topic == "bob/1" })
}

func retains(w *town) bool {
	return w.guest("bob").retain("bob/1", 1) &&
		w.enter("", command.Connect{ClientID: "$foxmq/admin"}).retain("notice", 1)
}

// The anonymous clients fill a pool, and a greedy user after them: in each way alone, and in all
// together. The first get most of it, and a modest user goes on.
func TestAGreedyUserLeavesRoomInEveryPool(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	lasting := func(string, int, int) command.Connect { return command.Connect{Expiry: 1000} }
	for _, c := range []struct {
		pool   limit.Pool
		limit  func(l *limit.Limits, scale int)
		ways   map[string]way
		modest func(*town) bool
	}{
		{limit.PoolWaiting, func(l *limit.Limits, scale int) { l.Queued = scale * 80 }, waysToWait, waits},
		{
			limit.PoolWaitingBytes,
			func(l *limit.Limits, scale int) { l.QueuedBytes = int64(scale) << 17 },
			waysToWait,
			waits,
		},
		{limit.PoolRetained, func(l *limit.Limits, scale int) { l.Retained = scale * 64 }, waysToRetain, retains},
		{
			limit.PoolRetainedBytes,
			func(l *limit.Limits, scale int) { l.RetainedBytes = int64(scale) << 17 },
			waysToRetain,
			retains,
		},
		{limit.PoolConnections, func(l *limit.Limits, scale int) { l.Connections = scale * 64 }, map[string]way{
			"local sessions": byConnecting(func(string, int, int) command.Connect { return command.Connect{} },
				false),
			"persistent sessions": byConnecting(lasting, false),
		}, func(w *town) bool { return w.guest("bob").admitted }},
		{limit.PoolSessions, func(l *limit.Limits, scale int) { l.Sessions = scale * 64 }, map[string]way{
			"connected": byConnecting(lasting, false),
			"sleeping":  byConnecting(lasting, true),
		}, func(w *town) bool { return w.resident("bob").admitted }},
		{limit.PoolSessions, func(l *limit.Limits, scale int) { l.Sessions = scale * 160 }, map[string]way{
			"an accomplice that resumes them": func(w *town, user string) {
				for range 3 * w.rounds {
					if v := w.resident(user); v.admitted {
						w.enter("accomplice", command.Connect{ClientID: v.id, Expiry: 1000})
					}
				}
			},
		}, func(w *town) bool { return w.resident("bob").admitted }},
		{limit.PoolWillBytes, func(l *limit.Limits, n int) { l.SessionBytes = int64(n) << 17 }, map[string]way{
			"wills": byConnecting(func(user string, _, size int) command.Connect {
				return command.Connect{Will: letter(user, size, false)}
			}, false),
			"delayed wills": byConnecting(func(user string, _, size int) command.Connect {
				return command.Connect{Will: letter(user, size, false), WillDelay: 1000, Expiry: 1000}
			}, true),
			"long client ids": byConnecting(func(user string, i, size int) command.Connect {
				return command.Connect{ClientID: fmt.Sprint(user, i, strings.Repeat("x", 256+size))}
			}, false),
			"packet ids that are never released": func(w *town, user string) {
				for range 3 * w.rounds / 80 {
					v := w.resident(user)
					for page := range uint16(256) {
						v.publishOnce(page<<8 + 1)
					}
				}
			},
		}, func(w *town) bool {
			v := w.enter("bob", command.Connect{Will: letter("bob/1", 1, false), Expiry: 9})
			return v.admitted && v.publishOnce(1)
		}},
		{
			limit.PoolSubscriptionBytes,
			func(l *limit.Limits, scale int) { l.SubscriptionBytes, l.Replay = int64(scale)<<17, 1 },
			map[string]way{
				"filters":              byFilters(command.Subscribe{}, "%u/%x"),
				"shared subscriptions": byFilters(command.Subscribe{}, "$share/g/%u/%x"),
				"the history":          byFilters(command.Subscribe{From: &command.Start{}}, "%u/%x"),
				"queues":               byFilters(asWorker, "$queue/%u%i/%x"),
				"members of a queue": func(w *town, user string) {
					for range 2 {
						byFilters(asWorker, "$queue/%u/%u")(w, user)
					}
				},
				"paused replays": func(w *town, user string) {
					var all []visitor
					for range 60 {
						all = append(all, w.resident(user))
						all[len(all)-1].subscribe(user + "/#")
					}
					all[0].retain(user+"/"+strings.Repeat("x", 2000), 1)
					all[0].retain(user+"/y", 1)
					for _, v := range all {
						v.subscribe(user + "/#")
					}
				},
			},
			func(w *town) bool { return w.resident("bob").subscribe("bob") },
		},
		{
			limit.PoolQueues, func(l *limit.Limits, scale int) { l.WorkQueues = scale * 64 },
			map[string]way{"joining": byFilters(asWorker, "$queue/%u%i/%u")},
			func(w *town) bool {
				return w.guest("bob").subscribe("$queue/more/bob") &&
					w.do(&command.SetQueue{Name: "jobs", Filter: "jobs"}).Outcome == effect.Applied
			},
		},
	} {
		ways := maps.Clone(c.ways)
		if ways["all ways"] = together(c.ways); c.pool == limit.PoolWaiting || c.pool == limit.PoolWaitingBytes {
			ways["all ways"] = together(c.ways, waysThroughTheOperator)
			ways["the operator's queues"] = together(waysThroughTheOperator)
		}
		for name, fill := range ways {
			t.Run(fmt.Sprint(c.pool, " by ", name), func(t *testing.T) {
				t.Parallel()
				scale := 1

				// These fill several accounts, for which the reserve of a small pool is too coarse.
				if c.ways[name] == nil {
					scale = 16
				}
				w := newTown(t, level.Highest, func(l *limit.Limits) { c.limit(l, scale) })
				w.rounds, w.unchecked = scale*w.rounds, scale > 1
				sleeper := w.enter("bob", command.Connect{ClientID: "sleeper", Expiry: 1000})
				sleeper.subscribe("bob/#")
				sleeper.subscribe("$queue/bobs/bob/#")
				sleeper.leave()
				w.do(&command.SetQueue{Name: "operators", Filter: "bob/#"})
				before := w.ViewAccount(account.UserNamed("bob"))
				fill(w, anonymous)
				if first, _ := w.ViewAccounts(1); first[0].Fullest < 700_000 {
					t.Errorf("the first greedy user gets only %+v", first)
				}
				fill(w, "mallory")
				w.reload()
				w.unchecked = false
				if after := w.ViewAccount(account.UserNamed("bob")); after != before {
					t.Errorf("the modest user held %v, and now %v", before.Held, after.Held)
				}

				// Which only waits.
				if w.lost(loss.ShareFull, "")+w.lost(loss.ShareRefused, "") == 0 && name != "the history" {
					t.Errorf("nothing says that a share was reached: %v", w.drops)
				}
				if w.drops = nil; !c.modest(w) || len(w.drops) > 0 {
					t.Errorf("the modest user or the operator is refused, or loses %v", w.drops)
				}
			})
		}
	}
}

func TestSessionsKeepRoomThatQueuesCannotTake(t *testing.T) {
	w := newTown(t, level.Highest, func(l *limit.Limits) { l.QueuedBytes = 128 << 10 })
	for _, user := range []string{"eve", "a", "b", "c", "d", "e", "f", "g", "h"} {
		waysToWait["a queue"](w, user)
	}
	w.do(&command.SetQueue{Name: "operators", Filter: "jobs"})
	eve := w.resident("eve")
	w.flood(func(_, size int) { eve.publish("jobs", size) })
	if used := w.Counts().QueuedBytes; used > 112<<10 || used < 100<<10 {
		t.Errorf("queues hold %d bytes; want nearly seven eighths", used)
	}
	bob := w.resident("bob")
	bob.subscribe("t")
	if w.drops = nil; !bob.publish("t", 4000) || len(w.drops) > 0 {
		t.Errorf("the queues leave a session no room: %v", w.drops)
	}

	w = newTown(t, level.Highest, func(l *limit.Limits) { l.QueuedBytes = 128 << 10 })
	waysToWait["a queue"](w, "")
	v := w.resident("")
	v.subscribe("t")
	if w.drops = nil; !v.publish("t", 8000) || len(w.drops) > 0 {
		t.Errorf("the user's own queue leaves its session no room: %v", w.drops)
	}
}

// Users who hold next to nothing can take more than greedy ones, but not all.
func TestTheOperatorKeepsRoomThatUsersCannotTake(t *testing.T) {
	w := newTown(t, level.Highest, func(l *limit.Limits) { l.WorkQueues, l.Retained, l.Sessions = 64, 64, 64 })
	for i := range 80 {
		user := fmt.Sprint("user", i)
		w.resident(user)
		v := w.guest(user)
		v.subscribe("$queue/" + user + "/t")
		v.retain(user, 1)
	}
	if v := w.guest("late"); v.retain("late", 1) || v.subscribe("$queue/late/t") || w.resident("late").admitted {
		t.Fatal("the users have not taken all that they can")
	}
	operator := w.enter("", command.Connect{ClientID: "$foxmq/admin", Expiry: 9})
	if !operator.admitted || !operator.retain("notice", 1) ||
		w.do(&command.SetQueue{Name: "jobs", Filter: "jobs"}).Outcome != effect.Applied {
		t.Errorf("the operator is refused: %v", w.drops[len(w.drops)-1])
	}
}

func TestSharedDeliveriesMoveWithinAUserAtItsQuota(t *testing.T) {
	w := newTown(t, level.Highest, func(*limit.Limits) {})
	first, second := w.guest("bob"), w.guest("bob")
	first.subscribe("$share/g/t")
	for range 3 {
		first.publish("t", 1)
	}
	second.subscribe("$share/g/t")
	w.do(quotaOf("bob", limit.PoolWaiting, 3))
	if first.leave(); len(w.drops) > 0 || w.holds("bob", limit.PoolWaiting) != 3 {
		t.Errorf("%d messages are left, and these are lost: %v", w.holds("bob", limit.PoolWaiting), w.drops)
	}
}

func TestABridgeWaitsAtTheShareOfAQueueThatRefuses(t *testing.T) {
	w := newTown(t, level.Highest, func(l *limit.Limits) { l.QueuedBytes = 128 << 10 })
	waysToWait["a sleeping session"](w, "eve")
	w.do(&command.SetQueue{Name: strings.Repeat("q", 256), Filter: "t", AtLimit: command.RefuseNew})
	take, batches := w.bridge("in"), 0
	for w.drops = nil; !w.RefusesImports(imports("t", 3, 100)) && len(w.drops) == 0; batches++ {
		for range 3 {
			take(letter("t", 100, false))
		}
	}
	if w.reload(); batches == 0 || len(w.drops) > 0 {
		t.Errorf("%d batches were imported, and this was dropped: %v", batches, w.drops)
	}
}

func TestPacketIDsCountBeyondWhatAClientNeeds(t *testing.T) {
	w := newTown(t, level.Queues, func(*limit.Limits) {})
	v := w.resident("eve")
	for page := range uint16(20) {
		v.publishOnce(page<<8 + 1)
	}
	w.raise(level.Highest)
	w.do(quotaOf("eve", limit.PoolWillBytes, 0))
	if v.publishOnce(20<<8) || !v.publishOnce(2) {
		t.Error("above its quota, the user can begin a page of ids, or cannot use one that it has")
	}
	for page := range uint16(20) {
		w.do(&command.Release{Connection: v.number, PacketID: page<<8 + 1})
	}
	w.reload()
	for id := uint16(200); id < 200+1024; id++ {
		if !v.publishOnce(id) {
			t.Fatalf("id %d of a client's window is refused", id)
		}
	}
}

func TestARestoredStateKeepsHoldersAndQuotas(t *testing.T) {
	w := newTown(t, level.Highest, func(*limit.Limits) {})
	w.do(quotaOf("eve", limit.PoolRetained, 1))
	to := w.resident("bob").leave()
	eve := w.enter("eve", command.Connect{Will: letter("$to/"+to.id, 1, false)})
	eve.retain("state", 1)
	eve.subscribe("$queue/q/jobs")
	w.Resettle(4)
	w.reload()
	got := w.twin.ViewAccount(account.UserNamed("eve"))
	if got != w.ViewAccount(got.Holder) || got.Quota[limit.PoolRetained] != 1 ||
		got.Held[limit.PoolConnections] != 0 ||
		got.Held[limit.PoolRetained] != 1 || got.Held[limit.PoolQueues] != 1 || got.Held[limit.PoolDirect] != 1 {
		t.Errorf("the user has %+v", got)
	}
}

func TestAMessageIsChargedOnceToEachUser(t *testing.T) {
	w := newTown(t, level.Highest, func(*limit.Limits) {})
	var all []visitor
	for i := range 60 {
		all = append(all, w.resident(fmt.Sprint("user", i%20)))
		all[i].subscribe("t")
	}
	w.guest("bob").publish("t", 10_000)
	for i, v := range all {
		user, left := fmt.Sprint("user", i%20), int64(3-i/20)
		got, want := w.holds(user, limit.PoolWaitingBytes), 10_000+1+256+left*replica.DeliveryOverhead
		if got != want {
			t.Fatalf("%s holds %d bytes with %d deliveries, want %d", user, got, left, want)
		}
		w.do(&command.Ack{Connection: v.number, Done: []uint64{0}})
	}
}

// One sleeping session must not keep the accounts of all other recipients in memory.
func TestABroadcastShrinksWhenItIsAcknowledged(t *testing.T) {
	const users, messages = 500, 200
	m := newBencher()
	m.Raise(level.Highest)
	for c := uint64(1); c <= users; c++ {
		m.do(&command.Connect{Connection: c, ClientID: fmt.Sprint(c), User: fmt.Sprint(c), Expiry: 10})
		m.do(&command.Subscribe{Connection: c, Subscriptions: []command.Subscription{{Filter: "t", QoS: 1}}})
	}
	before := int64(heap())
	for number := range uint64(messages) {
		m.do(&command.Publish{Connection: 1, Message: *letter("t", 1000, false)})
		for c := uint64(1); c < users; c++ {
			m.do(&command.Ack{Connection: c, Done: []uint64{number}})
		}
	}
	if grown := int64(heap()) - before; grown > 3*m.Counts().QueuedBytes {
		t.Errorf("%d bytes of memory for %d that are counted", grown, m.Counts().QueuedBytes)
	}
}

func TestAStoredMessageDoesNotKeepItsConditionsInMemory(t *testing.T) {
	const messages, length = 100, 60_000
	for _, conditions := range []int{1, command.MaxConditions} { // with many, the command comes in pieces
		m := newBencher()
		m.Raise(level.Highest)
		m.do(&command.Connect{Connection: 1, ClientID: "c"})
		in := &command.Instructions{
			If: slices.Repeat([]command.Condition{{Topic: strings.Repeat("x", length)}}, conditions),
		}
		before := int64(heap())
		for i := range messages {
			p := &command.Publish{Connection: 1, Message: *letter(fmt.Sprint(i), 1, true), Instructions: in}
			if conditions == 1 {
				m.do(p)
				continue
			}
			whole, number := p.Append(nil), 0
			for data := range slices.Chunk(whole, command.PieceSize) {
				m.do(&command.Piece{Total: len(whole), Number: number, Data: data})
				number++
			}
		}
		if grown := int64(heap()) - before; m.Counts().Retained != messages || grown > messages*length/2 {
			t.Errorf("with %d conditions, %d retained messages take %d bytes", conditions, m.Counts().Retained, grown)
		}
	}
}

// Only a faulty member names a sender in a Publish. The state machine replaces it, so no limit
// counts it.
func TestAStoredMessageDoesNotKeepAFalseSenderInMemory(t *testing.T) {
	const messages = 100
	m := newBencher()
	m.Raise(level.Highest)
	m.do(&command.Connect{Connection: 1, ClientID: "c"})
	name := strings.Repeat("x", command.MaxUser)
	before := int64(heap())
	for i := range messages {
		p := &command.Publish{Connection: 1, Message: *letter(fmt.Sprint(i), 1, true)}
		p.Message.Sender = &command.Sender{User: name, ClientID: name}
		for number := range 2 {
			m.do(new(command.PieceOf(p.Append(nil), number)))
		}
	}
	if grown := int64(heap()) - before; m.Counts().Retained != messages || grown > messages*command.PieceSize/4 {
		t.Errorf("%d retained messages take %d bytes", m.Counts().Retained, grown)
	}
}

func TestASessionShrinksWhenItUnsubscribes(t *testing.T) {
	const sessions, filters = 50, 2000
	m := newBencher()
	before := int64(heap())
	for c := uint64(1); c <= sessions; c++ {
		m.do(&command.Connect{Connection: c, ClientID: fmt.Sprint(c), Expiry: 10})
		for i := range filters {
			m.do(&command.Subscribe{Connection: c, Subscriptions: []command.Subscription{{Filter: fmt.Sprint(i)}}})
		}
		for i := 1; i < filters; i++ {
			m.do(&command.Unsubscribe{Connection: c, Filters: []string{fmt.Sprint(i)}})
		}
	}
	if grown := int64(heap()) - before; m.Counts().Subscriptions != sessions || grown > sessions*filters*20 {
		t.Errorf("%d subscriptions take %d bytes", m.Counts().Subscriptions, grown)
	}
}

func TestACertificateWithoutRoomDeletesTheEarlierOne(t *testing.T) {
	w := newTown(t, level.Highest, func(l *limit.Limits) { l.RetainedBytes = 10_000 })
	w.do(&command.Connect{Connection: 99, ClientID: "edge"})
	for _, birth := range []struct{ size, retained int }{{10, 1}, {20, 1}, {20_000, 0}} {
		w.do(&command.Publish{
			Connection:   99,
			Message:      *letter("spBv1.0/g/NBIRTH/e", birth.size, false),
			Instructions: &command.Instructions{Certify: true},
		})
		if got := w.Counts().Retained; got != birth.retained {
			t.Errorf("after a birth of %d bytes, %d certificates are retained", birth.size, got)
		}
	}
}

func TestALateBirthIsCertifiedUnlessItHasOtherInstructions(t *testing.T) {
	for in, want := range map[*command.Instructions]effect.Outcome{
		{Certify: true}:                              effect.Applied,
		{Certify: true, Once: "a"}:                   effect.Stale,
		{Certify: true, Timer: &command.Timer{}}:     effect.Stale,
		{Certify: true, If: []command.Condition{{}}}: effect.Stale,
	} {
		w := newTown(t, level.Highest, func(*limit.Limits) {})
		w.do(&command.Connect{Connection: 99, ClientID: "edge"})
		w.apply(1, &command.Connect{Connection: 99, ClientID: "edge"})
		birth := w.do(&command.Publish{
			Connection:   99,
			Message:      command.Message{Topic: "spBv1.0/g/NBIRTH/e", Payload: []byte("x")},
			Instructions: in,
		}).Outcome
		data := w.do(&command.Publish{Connection: 99, Message: command.Message{Topic: "spBv1.0/g/NDATA/e"}}).Outcome
		certified := w.Counts().Retained == 1
		if birth != want || data != want || certified != (want == effect.Applied) {
			t.Errorf("%+v: birth %v, data %v, certified %t", in, birth, data, certified)
		}
	}
}

func TestDirectMessagesTakeNoRoomFromOthers(t *testing.T) {
	w := newTown(t, level.Highest, func(l *limit.Limits) { l.Queue = 32 })
	bob := w.enter("bob", command.Connect{ClientID: "sleeper", Expiry: 1000})
	bob.subscribe("t")
	bob.leave()
	waysToWait["messages to the modest user"](w, "eve")
	carol := w.guest("carol")
	if !carol.publish("$to/sleeper", 1) {
		t.Error("another sender is refused")
	}
	for range 32 {
		carol.publish("t", 1)
	}
	if got := w.holds("bob", limit.PoolWaiting); got != 32 || w.holds("eve", limit.PoolDirect) != 28 {
		t.Errorf("the recipient has %d messages of its subscription, and the sender holds %d",
			got, w.holds("eve", limit.PoolDirect))
	}

	// A client that never reads its replies uses up the sender's quota for those, but not for
	// its sessions.
	w.do(quotaOf("eve", limit.PoolWaiting, 1))
	eve := w.resident("eve")
	if eve.subscribe("eve"); !eve.publish("eve", 1) || w.holds("eve", limit.PoolWaiting) != 1 {
		t.Error("what the sender has sent keeps a message from its session")
	}
}

func TestQuotasRefuseGrowthButAllowReplacement(t *testing.T) {
	all := func(w *town) (ok bool) {
		v := w.enter("eve", command.Connect{ClientID: "eve", Expiry: 1000, Will: letter("will", 9, false)})
		return v.admitted && v.subscribe("t") && v.subscribe("$queue/q/jobs") && v.retain("state", 9)
	}
	for p := range limit.Pools {
		t.Run(p.String(), func(t *testing.T) {
			w := newTown(t, level.Highest, func(*limit.Limits) {})
			w.do(quotaOf("eve", p, 0))
			if all(w) {
				v := w.guest("eve")
				v.publish("t", 1)
				v.publish("$to/eve", 1)
				w.do(&command.Publish{
					Connection:   v.number,
					Message:      *letter("t", 1, false),
					Instructions: &command.Instructions{Once: "id"},
				})
				w.do(later(v.number, "t", command.Timer{Delay: command.MaxDelay}))
				v.ask(command.Subscribe{Lease: &command.Lease{}}, "$foxmq/claim/name")
			}
			if w.holds("eve", p) > 0 ||
				w.lost(loss.QuotaRefused, fmt.Sprintf(`pool %q of user "eve"`, p))+
					w.lost(loss.QuotaFull, `of user "eve"`) == 0 {
				t.Errorf("the user holds %d, and this is reported: %v", w.holds("eve", p), w.drops)
			}
			if c := w.Counts(); c.ConnectsRefused+c.SubscriptionsRefused+c.RetainedRefused+c.QueueRefused > 0 {
				t.Errorf("a refusal counts as one at the cluster's limit: %+v", c)
			}
			if w.do(quotaOf("eve", p, command.NoQuota)); !all(w) {
				t.Fatal("the quota cannot be removed")
			}
			held := w.ViewAccount(account.UserNamed("eve")).Held
			w.do(&command.SetQuota{User: "eve"})
			if w.drops = nil; !all(w) || w.ViewAccount(account.UserNamed("eve")).Held != held || len(w.drops) > 0 {
				t.Errorf("above its quotas the user cannot replace what it holds: %v", w.drops)
			}
			v := w.enter("eve", command.Connect{ClientID: "eve", Clean: true})
			if !v.retain("state", 0) || w.holds("eve", limit.PoolRetained) > 0 {
				t.Error("above its quotas the user cannot delete what it holds")
			}
		})
	}
}

func TestStateFromBeforeSharesSurvivesTheUpgrade(t *testing.T) {
	w := newTown(t, level.Queues, func(l *limit.Limits) { l.Retained, l.Queued, l.Sessions = 64, 64, 1 })
	old := w.enter("", command.Connect{ClientID: "old", Expiry: 1000}) // as from a level without users
	old.subscribe("eve/#")
	old.subscribe("$queue/q/jobs")
	waysToRetain["publishes"](w, "eve")
	if w.do(quotaOf("eve", limit.PoolRetained, 1)).Outcome != effect.Invalid ||
		w.enter("", command.Connect{Bound: true}).admitted {
		t.Error("a command of the next level has an effect")
	}
	w.raise(level.Highest)
	w.reload()
	unknown := w.ViewAccount(account.Holder{}).Held
	if unknown[limit.PoolRetained] != 64 || unknown[limit.PoolQueues] != 1 {
		t.Fatalf("the unknown holder has %v", unknown)
	}
	w.do(&command.SetQueue{Name: "q"})
	if q, _ := w.ViewWorkQueue("q"); q.Owner.String() != "(queue q)" {
		t.Errorf("a queue that the operator has set belongs to %v", q.Owner)
	}
	eve := w.enter("eve", command.Connect{ClientID: "old", Expiry: 1000, Bound: true})
	if !eve.admitted || eve.session.Waiting != 64 {
		t.Fatalf("the session cannot be resumed by its user: %+v", eve.session)
	}
	for i := range 64 {
		if !eve.retain(fmt.Sprint("eve/", i), 1) {
			t.Fatalf("message %d cannot be replaced", i)
		}
	}
	if w.holds("eve", limit.PoolRetained) != 64 || eve.retain("eve/more", 1) {
		t.Errorf("the user holds %d, or can retain more", w.holds("eve", limit.PoolRetained))
	}
}

func TestReadersOfOneUserLeaveOthersRoomToCatchUp(t *testing.T) {
	w := newTown(t, level.Highest, func(*limit.Limits) {})
	w.every = 1000 // the state is large
	near := func(v visitor) {
		_, version := w.Reading(v.id)
		w.do(&command.Recall{
			Connection: v.number, Version: version, To: command.Start{Index: w.Index() + 1}, Near: true,
		})
	}
	read := func(user string) visitor {
		v := w.resident(user)
		v.ask(command.Subscribe{From: &command.Start{}}, user)
		near(v)
		return v
	}
	for range 64 {
		read("eve")
	}
	publisher := w.guest("eve")
	publisher.publish("eve", 1<<20-1000)
	bob := read("bob")
	publisher.publish("bob", 100_000)
	near(bob)
	if behind, _ := w.Reading(bob.id); len(behind) > 0 {
		t.Error("the modest reader has not caught up")
	}
}

func TestSessionAboveTheNewUsersQuotaIsNotResumed(t *testing.T) {
	w := newTown(t, level.Highest, func(*limit.Limits) {})
	w.do(quotaOf("bob", limit.PoolWaiting, 10))
	eve := w.enter("eve", command.Connect{ClientID: "bobs", Expiry: 1000})
	eve.subscribe("eve")
	w.flood(func(_, size int) { eve.publish("eve", size) })
	if bob := w.enter("bob", command.Connect{ClientID: "bobs", Expiry: 1000}); !bob.admitted || bob.session.Present {
		t.Errorf("want a new session, got %+v", bob.session)
	}
}

func TestRefusingQueueBelongsToTheOperator(t *testing.T) {
	w := newTown(t, level.Highest, func(l *limit.Limits) { l.Queued = 64 })
	eve := w.guest("eve")
	eve.subscribe("$queue/q/jobs")
	eve.publish("jobs", 1)
	w.do(quotaOf("eve", limit.PoolWaiting, 1))
	w.do(&command.SetQueue{Name: "q", AtLimit: command.RefuseNew})
	taken := 1
	for eve.publish("jobs", 1) {
		taken++
	}
	q, _ := w.ViewWorkQueue("q")
	if taken < 48 || q.Live.Waiting+q.Live.Assigned != taken || w.holds("eve", limit.PoolQueues) > 0 {
		t.Errorf("%d messages were acknowledged: %+v", taken, q)
	}
}

func TestABoundClientIDStaysWithItsUser(t *testing.T) {
	w := newTown(t, level.Highest, func(*limit.Limits) {})
	login := command.Connect{ClientID: "truck", Expiry: 1000, Bound: true, Will: letter("will", 1, false)}
	bob := w.enter("bob", login)
	bob.subscribe("t")
	bob.publish("t", 1)
	for range 2 {
		for _, c := range []command.Connect{{User: "eve", Expiry: 9}, {User: "eve", Clean: true}, {Clean: true}} {
			c.Connection, c.ClientID, c.Bound = w.Index()+1, "truck", true
			if res := w.do(&c); res.Outcome != effect.Refused || len(res.Effects) > 0 {
				t.Fatalf("%+v: %+v", c, res)
			}
		}
		bob.leave()
	}
	if bob = w.enter("bob", login); !bob.admitted || bob.session.Waiting != 1 {
		t.Fatalf("the session's own user gets %+v", bob.session)
	}
	w.do(quotaOf("", limit.PoolConnections, 0))
	w.do(&command.Disconnect{ClientID: "truck", EndSession: true})
	if !w.enter("eve", login).admitted {
		t.Error("the id is still bound after an operator has ended the session")
	}
}

func TestTheFullestAccountsComeFirst(t *testing.T) {
	w := newTown(t, level.Highest, func(l *limit.Limits) { l.Sessions = 1000 })
	for i := range 20 {
		for range i + 1 {
			w.resident(fmt.Sprint("user", i))
		}
	}
	w.do(quotaOf("user0", limit.PoolSessions, 2))
	list, all := w.ViewAccounts(3)
	if all != 20 ||
		fmt.Sprint(list[0].Holder, list[1].Holder, list[2:][0].Holder, len(list)) != "user0 user19 user18 3" {
		t.Errorf("%d accounts: %v", all, list)
	}
}
