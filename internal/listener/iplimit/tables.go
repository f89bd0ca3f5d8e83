package iplimit

import (
	"net/netip"
	"time"
)

const (
	// window is how long an offence counts.
	window = time.Minute
	// generation is the maximum number of addresses in each of the two maps that count offences
	// (offences.young and offences.old).
	generation = 1 << 15
	// maxBans limits the banned addresses.
	maxBans = 1 << 16
)

// offences counts the offences, such as failed logins, of each address. It keeps two maps: when
// young is full, it replaces old, and a new young map begins. So at least the last 32,768 addresses
// are known, with bounded memory.
type offences struct{ young, old map[netip.Prefix]tally }

// tally counts an address's offences within a window that began with the first of them.
type tally struct {
	since time.Time
	n     int
}

// count counts an offence and returns how many there were within the window.
func (o *offences) count(who netip.Prefix, now time.Time) int {
	t, known := o.young[who]
	if !known {
		t = o.old[who]
	}
	if now.Sub(t.since) > window {
		t = tally{since: now}
	}
	t.n++
	if o.young == nil || !known && len(o.young) >= generation {
		o.old, o.young = o.young, map[netip.Prefix]tally{}
	}
	o.young[who] = t
	return t.n
}

func (o *offences) forget(who netip.Prefix) {
	delete(o.young, who)
	delete(o.old, who)
}

// bans holds the banned addresses. All bans have the same length, so they end in the order in which
// they began.
type bans struct {
	until map[netip.Prefix]time.Time
	order []netip.Prefix // oldest first
}

// add bans an address that is not banned. If there are too many bans, the oldest one ends.
func (b *bans) add(who netip.Prefix, now, until time.Time) {
	b.expire(now)
	if len(b.order) >= maxBans {
		b.dropOldest()
	}
	b.until[who] = until
	b.order = append(b.order, who)
}

func (b *bans) has(who netip.Prefix, now time.Time) bool {
	b.expire(now)
	_, banned := b.until[who]
	return banned
}

// len returns the number of bans in force.
func (b *bans) len(now time.Time) int {
	b.expire(now)
	return len(b.order)
}

func (b *bans) expire(now time.Time) {
	for len(b.order) > 0 && !b.until[b.order[0]].After(now) {
		b.dropOldest()
	}
}

func (b *bans) dropOldest() {
	delete(b.until, b.order[0])
	b.order = b.order[1:]
	if len(b.order) == 0 {
		b.order = nil
	}
}
