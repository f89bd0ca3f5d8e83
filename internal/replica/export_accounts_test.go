package replica

import (
	"fmt"
	"maps"
)

// Audit counts slowly what each holder holds, and returns an error if the accounts say
// anything else.
func (m *Machine) Audit() error {
	want, jobs := map[Holder]Amounts{}, map[*body]bool{}
	add := func(h Holder, p Pool, n int) {
		amounts := want[h]
		amounts[p] += int64(n)
		want[h] = amounts
	}
	charged := map[[2]any]bool{}
	var rooms [noRoom]tally
	reserved := map[Holder]tally{}
	wait := func(h Holder, b *body, in room, own int) {
		count, bytes := PoolWaiting, PoolWaitingBytes
		if b.sender != nil {
			h, count, bytes = b.sender.Holder, PoolDirect, PoolDirectBytes
		}
		add(h, count, 1)
		add(h, bytes, own+deliveryOverhead+oneIf(!charged[[2]any{h, b}])*b.message.size())
		charged[[2]any{h, b}] = true

		rooms[in].add(own+deliveryOverhead+oneIf(!charged[[2]any{in, b}])*b.message.size(), 1)
		charged[[2]any{in, b}] = true
		if held := reserved[h]; in == inReserve {
			held.add(own+deliveryOverhead+b.message.size(), 1)
			reserved[h] = held
		}
	}
	parked, pageBytes := map[Holder]int{}, 0
	for _, s := range m.sessions.byClient {
		h := holderOf(s.client, s.user, s.scoped)
		if s.bookmark != nil {
			parked[h] += s.bookmark.bytes
		}
		add(h, PoolConnections, oneIf(s.connected))
		add(h, PoolSessions, oneIf(s.persistent))
		pages := 0
		for _, p := range s.unreleased {
			pages += oneIf(!p.deleted)
			pageBytes += len(p.checksums) * checksumCost
			add(h, PoolWillBytes, len(p.checksums)*checksumCost)
		}
		pageBytes += max(0, pages-freePages) * pageOverhead
		add(h, PoolWillBytes, s.cost()+max(0, pages-freePages)*pageOverhead)
		add(h, PoolSubscriptionBytes, (len(s.workers())+len(s.suspended()))*workerCost)
		for filter := range s.subscriptions {
			add(h, PoolSubscriptionBytes, SubscriptionCost(filter))
		}
		for _, c := range s.cursors {
			add(h, PoolSubscriptionBytes, c.cost())
		}
		for _, p := range s.queue.from(0) {
			wait(h, p.body, p.room, p.ownBytes())
		}
	}
	for n := range m.allNodes {
		for _, v := range n.visitors {
			add(holderOf(v.as.client, v.as.user, v.as.scoped), PoolWillBytes, v.as.cost()+sessionMemory)
		}
	}
	for _, e := range m.retained.topics.All() {
		add(e.account.Holder, PoolRetained, 1)
		add(e.account.Holder, PoolRetainedBytes, e.size())
	}
	for key := range m.once.byKey {
		add(key.Holder, PoolOnceIDs, 1)
	}
	for _, t := range m.timers.byID {
		add(t.line.Holder, PoolTimers, 1)
		add(t.line.Holder, PoolTimerBytes, t.size())
	}
	for _, l := range m.claims.lines.All() {
		for t := l.first; t != nil; t = t.next {
			h := holderOf(t.owner.client, t.owner.user, t.owner.scoped)
			add(h, PoolClaims, 1+oneIf(t == t.owner.sorted()[0])*t.owner.cost())
		}
	}
	jobBytes := 0
	for _, q := range m.work.byName {
		add(q.account.Holder, PoolQueues, 1)
		add(q.account.Holder, PoolSubscriptionBytes, SubscriptionCost(q.filter))
		for _, l := range q.lanes() {
			all := maps.Clone(l.assigned)
			for _, j := range l.waiting {
				all[j] = struct{}{}
			}
			for _, j := range l.resting {
				all[j] = struct{}{}
			}
			for j := range all {
				wait(q.account.Holder, j.body, j.room, jobOverhead)
				if j.room == inReserve {
					continue
				}
				jobBytes += jobOverhead + deliveryOverhead + oneIf(!jobs[j.body])*j.body.message.size()
				jobs[j.body] = true
			}
		}
	}
	if m.sessions.pageBytes != int64(pageBytes) {
		return fmt.Errorf("pages of %d bytes, want %d", m.sessions.pageBytes, pageBytes)
	}
	count, bytes := m.waitingPools()
	if got := [noRoom]tally{{int(count.Used), bytes.Used}, m.accounts.reserved}; got != rooms {
		return fmt.Errorf("pool and reserve hold %v, want %v", got, rooms)
	}
	got, quotas := map[Holder]Amounts{}, 0
	for h, a := range m.accounts.byHolder {
		if a.reserved != reserved[h] {
			return fmt.Errorf("%v has %v in the reserve, want %v", h, a.reserved, reserved[h])
		}
		if a.parked != parked[h] {
			return fmt.Errorf("%v has parked %d bytes, want %d", h, a.parked, parked[h])
		}
		if got[h] = a.held; a.quota != nil {
			add(h, 0, 0)
			quotas++
		}
	}
	if !maps.Equal(got, want) || m.work.pooled.bytes != int64(jobBytes) || m.accounts.quotas != quotas {
		return fmt.Errorf("accounts %v, want %v; jobs of %d bytes, want %d; %d quotas, want %d",
			got, want, m.work.pooled.bytes, jobBytes, m.accounts.quotas, quotas)
	}
	return nil
}
