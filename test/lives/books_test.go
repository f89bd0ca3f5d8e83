package lives

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/test/kit"
)

// A life that keeps books follows each acknowledged message to its end: it is delivered, still
// waits, or is counted under a cause that is true. Such a life has none of the ordinary clients.
// Its accounts are in books_accounts_test.go, their clients in books_clients_test.go, and the
// checks in books_audit_test.go.
//
// A node's hook hears of drops only while it runs, and again if it loses its data. So all drops but
// those for a lost permission happen before the random faults begin. The nodes' own ledgers must
// agree with the hooks, also after restarts.

const (
	booksStorm = "books" // the value of -storm that chooses these lives
	booksEvery = 7       // one of so many seeds has such a life besides its ordinary one
)

// books has the accounts of a life, and directs it.
type books struct {
	*storm
	accounts  []*account
	sender    *sender
	consuming sync.WaitGroup

	ledgers map[*host]map[*account]int // at the last audit

	remoteDown atomic.Bool // the bridge's remote system answers with errors

	// recording guards these fields, and those of the accounts and their entries that change.
	recording sync.Mutex
	left      time.Time // when all consumers left
	stalled   period    // the outage
	revoked   period    // from the tenant's first loss of its permission until all nodes have its last return
	turbulent bool      // the random faults have begun
}

// period is a span of time. A zero end means that it still lasts.
type period struct{ from, to time.Time }

func (p period) length() time.Duration {
	switch {
	case p.from.IsZero():
		return 0
	case p.to.IsZero():
		return time.Since(p.from)
	}
	return p.to.Sub(p.from)
}

// record runs a function that uses what recording guards. The function must not let time pass.
func (b *books) record(f func()) {
	b.recording.Lock()
	defer b.recording.Unlock()
	f()
}

// keepBooks is life.live for a life that keeps books.
func (l *life) keepBooks() {
	l.rng = rand.New(rand.NewPCG(l.seed, 1)) // so that it differs from the seed's ordinary life
	b := &books{storm: &storm{life: l}, ledgers: map[*host]map[*account]int{}}
	l.books, l.storms = b, []string{booksStorm}
	defer b.consuming.Wait()
	defer l.cancel()

	b.open()
	b.post(trickle)
	b.audit("the consumers have begun", true)

	b.leave()
	b.post(func(a *account) int { return a.backlog })
	b.audit("the consumers have left", false)

	b.upgradeQuietly()
	b.stepClocks()
	b.interrupt()
	b.bringBack()
	b.audit("the consumers are back", true)

	b.shake()
	b.audit("the faults are over", true)

	b.moveData()
	b.audit("the data has moved", true)

	b.countEntries()
	l.awaitOneStream()
	l.t.Logf("%d members, %v virtual: %s",
		len(l.founding.Members), time.Since(l.began).Round(time.Second), strings.Join(l.storms, ", "))
}

// The free space of the disks. On a nearlyFull one, a node needs the room of a bridge's backlog.
const (
	nearlyFull = 12 << 20
	smallCard  = 100 << 20
	largeCard  = 240 << 20
	largeDisk  = 100 << 30
)

// open founds the cluster, and connects all consumers.
func (b *books) open() {
	b.freeDisk = pick[int64](b.rng, nearlyFull, smallCard, smallCard, largeCard, largeCard, largeDisk)
	b.level = pick[uint64](b.rng, level.Checks, level.Highest, level.Highest, level.Highest)
	b.followers = b.rng.IntN(b.followers + 1)
	b.logf("each disk has %d MiB free", b.freeDisk>>20)

	b.accounts = b.drawAccounts()
	b.sender = &sender{books: b, rng: b.newRand()}
	b.found(&stormKind{members: 1})
	b.addFollowers()

	var preparing sync.WaitGroup // together, so that the transactions share events
	preparing.Go(b.addTenants)
	preparing.Go(b.startRemote)
	for _, a := range b.accounts {
		if a.queue != nil {
			preparing.Go(func() { b.order("PUT /v1/queues/"+a.name, a.queue) })
		}
	}
	preparing.Wait()

	b.startConsumers(everybody)
	b.await("the consumers have subscribed", kit.Patience, func() error {
		for _, c := range b.consumers() {
			if !c.subscribed.Load() {
				return fmt.Errorf("%s has not", c.id)
			}
		}
		return nil
	})
}

// order repeats an operator's request until it succeeds.
func (b *books) order(route string, body any) {
	b.await(route+" succeeds", readyWithin, func() (err error) {
		for i := range b.present() {
			if err = b.askMember(i, route, body); err == nil {
				break
			}
		}
		return err
	})
}

// Two users, whom the nodes trust without a password.
const (
	tenantUser = doorUser + "-tenant" // loses and regains its permission
	quotaUser  = doorUser + "-quota"  // has a quota of waiting messages
)

// tenantWith returns the tenant with a permission, "allow" or "deny", for all its topics.
func tenantWith(permission string) admin.User {
	rules := fmt.Sprintf(`[{"permission": %q, "action": "all", "topic": "#"}]`, permission)
	return admin.User{Name: tenantUser, ACL: json.RawMessage(rules)}
}

func (b *books) addTenants() {
	tenant := tenantWith("allow")
	tenant.GenerateSecret = true
	b.changeUsers("POST /v1/users", tenant, replicated.ErrExists.Error())
	b.order("PUT /v1/quotas", map[string]any{"user": quotaUser, "quota": map[string]int{"waiting": room}})
}

// leave disconnects all consumers, and takes the bridge's remote system down.
func (b *books) leave() {
	b.logf("all consumers leave")
	b.record(func() { b.left = time.Now() })
	b.remoteDown.Store(true)
	b.stopConsumers(everybody)

	b.await("the cluster knows that they have left", kit.Patience, func() error {
		held, err := b.askHoldings()
		if err == nil && held.connected > 0 {
			err = fmt.Errorf("%d are connected", held.connected)
		}
		return err
	})
}

// upgradeQuietly gives the members of an old cluster the new program, without any fault.
func (b *books) upgradeQuietly() {
	if b.level == level.Highest {
		return
	}
	b.storms = append(b.storms, "upgrade")

	for _, h := range b.present() {
		h.terminate()
		h.level.Store(level.Highest)
		h.start()
	}
	b.awaitLevel(level.Highest)
	b.awaitReady()
}

// stepClocks sets all clocks forward in some lives, and perhaps back again. That must end nothing.
func (b *books) stepClocks() {
	if b.rng.IntN(2) == 0 {
		return
	}
	b.storms = append(b.storms, "clocks")

	b.setClocks(between(b.rng, time.Minute, 400*24*time.Hour), b.nodes()...)
	b.awaitTrueTime()
	if b.rng.IntN(2) == 0 {
		b.setClocks(0, b.nodes()...)
		b.setTime()
	}
}

// moveData replaces all disks or restores a backup, while a session and the bridge have backlogs.
func (b *books) moveData() {
	steady, bridge := b.accountOf(steadyName), b.accountOf(bridgeName)
	isAway := func(c *consumer) bool { return c.account == steady }
	b.stopConsumers(isAway)
	b.remoteDown.Store(true)
	b.post(func(a *account) int {
		if a == steady || a == bridge && a.isTrue == nil {
			return a.backlog
		}
		return 0
	})

	switch {
	case len(b.present()) >= 4 && b.rng.IntN(3) > 0:
		b.storms = append(b.storms, "disks")
		b.replaceDisks()
		b.awaitReady()
	case b.freeDisk >= largeCard: // what a restore sets aside takes room
		b.storms = append(b.storms, "backup")
		b.restoreAll(b.takeBackup(), func(*host) bool { return false })
	}

	b.remoteDown.Store(false)
	b.startConsumers(isAway)
}

// interrupt stops the cluster for longer than any short expiry. The punctual consumers try to
// return all the while.
func (b *books) interrupt() {
	members := shuffled(b.rng, b.present())
	f := &fault{b.storm, b.newRand(), b.nodes(), between(b.rng, 4*shortExpiry/3, 2*shortExpiry)}
	kind := faultKind{"all off", false, func(f *fault) { f.takeDown(f.hosts, f.kill) }}

	var night time.Duration // passes before anybody tries to return
	switch b.rng.IntN(3) {
	case 0:
		kind.name = "no quorum"
		f.hosts = members[:tolerated(len(members))+1]
	case 1:
		kind.name = "a night off"
		night = between(b.rng, 2*time.Hour, 14*time.Hour)
	}
	b.storms = append(b.storms, kind.name)
	f.lasts += night

	b.record(func() { b.stalled.from = time.Now() })
	b.running.Go(func() { f.strike(kind) })
	defer b.running.Wait()

	b.sleep(night + time.Second)
	b.startConsumers(func(c *consumer) bool { return c.returns == punctually })

	b.running.Wait()
	b.awaitReady()
	b.record(func() { b.stalled.to = time.Now() })
}

// bringBack lets the remote system return, and the consumers some seconds apart.
func (b *books) bringBack() {
	b.sender.connect()
	b.remoteDown.Store(false)

	for _, turn := range []comeback{first, second, third} {
		b.startAmidMessages(func(c *consumer) bool { return c.returns == turn })
		b.sleep(between(b.rng, 0, 3*time.Second))
	}
}

// startAmidMessages publishes just as some consumers connect. The new messages so compete with
// backlogs, and with whatever else the nodes have to do for a resumed session.
func (b *books) startAmidMessages(chosen func(*consumer) bool) {
	b.logf("consumers return")
	b.startConsumers(chosen)
	b.sleep(between(b.rng, 0, 4*b.network.delay))
	b.post(func(a *account) int { return a.flow })
}

// rejoinWithin is how long suspended consumers may take to rejoin once they are permitted.
const rejoinWithin = 3 * time.Second

// shake lets random faults strike while messages flow, and the tenant's permission comes and goes.
func (b *books) shake() {
	b.record(func() {
		b.turbulent = true
		b.revoked.from = time.Now()
	})

	b.mayForget = tolerated(len(b.present()))
	b.moments = []string{"starting node", "quorum lost", "is declared dead"}
	b.addFaults(b.rng.IntN(3), b.present())
	defer b.running.Wait()

	givesUp := func(c *consumer) bool { return c.givesUp }
	for range 1 + b.rng.IntN(2) {
		b.permit("deny")
		b.stopConsumers(givesUp)
		b.permit("allow")
	}

	b.running.Wait()
	b.awaitReady()
	b.awaitApplied()
	b.sleep(rejoinWithin)
	b.record(func() { b.revoked.to = time.Now() })

	b.sender.connect()
	b.startAmidMessages(givesUp)
}

// permit changes the tenant's permission, and publishes soon afterwards.
func (b *books) permit(permission string) {
	b.logf("the tenant's permission becomes %q", permission)
	b.order("PATCH /v1/users/"+tenantUser, tenantWith(permission))
	b.sleep(between(b.rng, 0, pick(b.rng, 0, 2*time.Second)))
	b.post(trickle)
}

// trickle is a count for post.
func trickle(a *account) int { return min(a.flow, 2) }

// awaitApplied waits until each node has applied all that any node has applied so far.
func (b *books) awaitApplied() {
	var latest uint64
	for _, h := range b.nodes() {
		latest = max(latest, h.index())
	}

	b.awaitAll("all nodes have caught up", b.nodes(), func(h *host) error {
		if at := h.index(); at < latest {
			return fmt.Errorf("%s is at %d of %d", h, at, latest)
		}
		return nil
	})
}

func (b *books) consumers() (all []*consumer) {
	for _, a := range b.accounts {
		all = slices.Concat(all, a.consumers)
	}
	return all
}

func everybody(*consumer) bool { return true }

func (b *books) startConsumers(chosen func(*consumer) bool) {
	for _, c := range b.consumers() {
		if chosen(c) {
			c.start()
		}
	}
}

func (b *books) stopConsumers(chosen func(*consumer) bool) {
	for _, c := range b.consumers() {
		if chosen(c) {
			c.stop()
		}
	}
}
