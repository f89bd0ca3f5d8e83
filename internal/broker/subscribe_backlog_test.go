package broker_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

const keyedFilter = "$share/foxmq-by-topic.g/t/#"

// groupKit has a publisher, and rights that apply only to the client "limited".
type groupKit struct {
	*kit
	rights *town
	pub    *peer
	sent   int
}

// playGroup plays a script with sessions that hold so many messages.
func playGroup(t *testing.T, room int, script func(k *groupKit)) {
	t.Helper()
	rights := newTown()
	config := broker.Config{MaxSessionExpiry: time.Hour, Level: func() uint64 { return level.Highest }}
	loginsOf(&config).accounts = func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if a.ID != "limited" {
			return nil, broker.ErrPass
		}
		return &broker.Grant{Account: &changing{Authorizer: rights}}, nil
	}

	play(t, config, func(k *kit) {
		k.useLimits(func(l *limit.Limits) { l.Queue = room })
		script(&groupKit{kit: k, rights: rights, pub: k.join("pub", mqtt.V5)})
	})
}

func (k *groupKit) member(id, filter string) *peer {
	p := k.begin(id, mqtt.V5)
	p.ask(1, mqtt.Subscription{Filter: filter, QoS: 1})
	p.gets("SUBACK #1 01")
	return p
}

// absent lets members join the keyed group, and disconnect.
func (k *groupKit) absent(ids ...string) {
	for _, id := range ids {
		k.member(id, keyedFilter).hangUp()
		k.settle()
	}
}

// publish sends numbered messages to ten topics in turn.
func (k *groupKit) publish(count int) {
	for range count {
		k.pub.publish(fmt.Sprint("t/", k.sent%10), fmt.Sprintf("%05d", k.sent), 1, 1)
		k.pub.gets("PUBACK #1")
		k.sent++
	}
}

func (k *groupKit) deny(filters ...string) {
	k.rights.change(k.kit, func() { k.rights.denied = filters })
}

// expect lets the peer acknowledge all that it gets, which must be so many messages, in order by topic.
func (k *groupKit) expect(p *peer, want int) {
	k.t.Helper()
	if got := k.consumed(p); got != want {
		k.t.Fatalf("%s got %d messages, want %d", p.name, got, want)
	}
}

func (k *groupKit) consumed(p *peer) (count int) {
	k.t.Helper()
	last := map[string]string{}
	for _, packet := range p.consume() {
		if f := strings.Fields(packet); f[0] == "PUBLISH" {
			if f[2] <= last[f[1]] {
				k.t.Fatalf("%s got %s of %s after %s", p.name, f[2], f[1], last[f[1]])
			}
			last[f[1]] = f[2]
			count++
		}
	}
	return count
}

func TestAKeyedBacklogReachesWhoeverComes(t *testing.T) {
	comers := map[string]func(k *groupKit) *peer{
		"returning": func(k *groupKit) *peer { return k.come("a", mqtt.V311) },
		"joining": func(k *groupKit) *peer {
			p := k.join("new", mqtt.V5)
			p.ask(1, mqtt.Subscription{Filter: keyedFilter, QoS: 1})
			return p
		},
	}
	for name, come := range comers {
		t.Run(name, func(t *testing.T) {
			playGroup(t, 100, func(k *groupKit) {
				k.absent("a", "b", "c")
				k.publish(120) // more than one session holds
				p := come(k)
				k.settle()
				k.publish(20)
				k.expect(p, 140)
				k.hasDropped(loss.GroupFull, 0)
			})
		})
	}
}

func TestWhatALeavingMemberCannotPassOnFollowsLater(t *testing.T) {
	playGroup(t, 10, func(k *groupKit) {
		stays, leaves := k.member("a", keyedFilter), k.member("b", keyedFilter)
		k.publish(20)
		leaves.hangUp()
		k.settle()

		got := slices.DeleteFunc(stays.consume(), func(s string) bool { return !strings.HasPrefix(s, "PUBLISH") })
		if len(got) != 20 {
			t.Errorf("the remaining member got %d of 20 messages", len(got))
		}
	})
}

func TestAForbiddenMemberLeavesTheBacklogAlone(t *testing.T) {
	playGroup(t, 100, func(k *groupKit) {
		k.absent("gone")
		k.publish(30)

		// The member loses its permission while its SUBSCRIBE is ordered.
		limited := k.begin("limited", mqtt.V5)
		k.stream.freeze()
		limited.ask(1, mqtt.Subscription{Filter: keyedFilter, QoS: 1})
		k.settle()
		k.deny("t/#", "t/0", "t/1", "t/2")
		k.stream.resume()
		k.expect(limited, 0)

		limited.hangUp()
		limited = k.come("limited", mqtt.V5)
		k.expect(limited, 0)

		k.deny()
		k.expect(limited, 30)
	})
}

func TestThePermissionIsCheckedBeforeEachBatch(t *testing.T) {
	playGroup(t, 10, func(k *groupKit) {
		k.absent("gone")
		k.publish(10)
		limited := k.begin("limited", mqtt.V5)
		limited.ask(1, mqtt.Subscription{Filter: keyedFilter, QoS: 1})
		k.settle()
		k.deny("other")

		// The rules change after the first batch, and the member is not suspended yet.
		k.rights.mu.Lock()
		k.rights.denied = []string{"t/#", "t/5", "t/6", "t/7", "t/8", "t/9"}
		k.rights.mu.Unlock()
		k.expect(limited, 5)

		k.deny()
		k.expect(limited, 5)
	})
}

func TestAMemberThatReturnsForbiddenTakesNothing(t *testing.T) {
	playGroup(t, 100, func(k *groupKit) {
		k.absent("a", "gone", "limited")
		k.publish(50)
		k.deny("t/#", "t/0", "t/1", "t/2", "t/3", "t/4", "t/5", "t/6", "t/7", "t/8", "t/9")

		k.stream.freeze()
		limited, a := k.come("limited", mqtt.V5), k.come("a", mqtt.V5)
		k.settle()
		k.stream.resume()
		k.expect(limited, 0)
		got := slices.DeleteFunc(a.consume(), func(s string) bool { return !strings.HasPrefix(s, "PUBLISH") })
		if len(got) != 50 {
			t.Errorf("the other member got %d of 50 messages", len(got))
		}
	})
}

func TestASharedSubscriptionReturnsWithItsPermission(t *testing.T) {
	for _, filter := range []string{"$share/g/t/#", keyedFilter} {
		playGroup(t, 100, func(k *groupKit) {
			limited, other := k.member("limited", filter), k.member("other", filter)
			k.deny("t/#")
			k.publish(10)
			k.expect(other, 10)
			k.expect(limited, 0)

			k.deny()
			k.publish(10)
			if got := k.consumed(limited); got == 0 || got+k.consumed(other) != 10 {
				t.Errorf("%s: the member that has rejoined got %d of 10 messages", filter, got)
			}

			// Its session remembers the suspension, and keeps what no other member can get.
			other.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{filter}})
			k.deny("t/#")
			k.publish(1)
			k.hasDropped(loss.ReadDenied, 1)
			limited.hangUp()
			k.deny()
			k.publish(2)
			limited = k.come("limited", mqtt.V5)
			k.expect(limited, 2)
			k.publish(3)
			k.expect(limited, 3)

			// UNSUBSCRIBE ends a suspended subscription for good.
			k.deny("t/#")
			limited.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{filter}})
			limited.gets("UNSUBACK #2 00")
			k.deny()
			k.publish(1)
			k.expect(limited, 0)
		})
	}
}

func TestAPermissionReturnsWhileTheSuspensionIsOrdered(t *testing.T) {
	playGroup(t, 100, func(k *groupKit) {
		limited := k.member("limited", "$share/g/t/#")
		k.stream.freeze()
		k.deny("t/#")
		k.deny()
		k.stream.resume()
		k.settle()

		k.publish(1)
		k.expect(limited, 1)
	})
}

func TestOnlyWhatIsOrderedBeforeAMemberRejoinsIsLost(t *testing.T) {
	playGroup(t, 100, func(k *groupKit) {
		limited := k.member("limited", "$share/g/t/#")
		k.denyAll()
		k.settle()

		k.stream.freeze()
		k.pub.publish("t/0", "before", 1, 1)
		k.settle()
		k.deny()
		k.pub.publish("t/0", "after", 1, 2)
		k.settle()
		k.stream.resume()

		k.expect(limited, 1)
		k.hasDropped(loss.ReadDenied, 1)
	})
}

func TestADeniedExclusiveFilterPassesOn(t *testing.T) {
	playGroup(t, 100, func(k *groupKit) {
		limited := k.member("limited", topic.ExclusivePrefix+"t/#")
		k.deny("t/#")
		next := k.member("next", topic.ExclusivePrefix+"t/#")
		k.deny()

		k.publish(2)
		k.expect(next, 2)
		k.expect(limited, 0)
	})
}
