package sim

// Cuts is a type of network partition.
type Cuts int

// Types of partitions.
const (
	AnyCuts  Cuts = iota // a random type each time
	TwoSides             // the members are split into two groups of random size
	Halves               // the members are split into two halves
	OneAlone             // one member is cut off
	OneWay               // random links are cut in one direction
	OneDeaf              // one member can send but not receive
	OneMute              // one member can receive but not send
	Chain                // the members form a random line, and each reaches only its neighbours
)

// scheduleNetworkFaults schedules changing link delays (Network.Storm, Network.Stalemate)
// and partitions.
func (w *World) scheduleNetworkFaults() {
	if w.sc.Storm {
		w.after(0, w.net.storm)
	}
	if w.sc.Stalemate {
		w.stalemate(0)
	}
	if w.sc.Episodes {
		w.underLoad(w.between(20*w.sc.Delay, 60*w.sc.Delay), w.partition)
	}
}

// partition cuts some links for a while, and schedules itself again.
func (w *World) partition() {
	cuts := w.sc.Cuts
	if cuts == AnyCuts {
		cuts = TwoSides + Cuts(w.rng.IntN(int(Chain)))
	}
	w.cutAll(w.randomPartition(cuts))
	if w.rng.IntN(2) == 0 {
		w.tellCuts()
	}
	w.after(w.between(5*w.sc.Delay, 150*w.sc.Delay), w.heal)
	w.underLoad(w.between(160*w.sc.Delay, 300*w.sc.Delay), w.partition)
}

// randomPartition chooses a random partition of the given type. The returned function reports
// whether messages from one member to another are lost.
func (w *World) randomPartition(cuts Cuts) func(from, to int) bool {
	members := w.rng.Perm(w.sc.Members)
	one := members[0]
	at := make([]int, len(members)) // by member: its index in the permutation
	for i, m := range members {
		at[m] = i
	}
	share := len(members) / 2
	if cuts == TwoSides {
		share = w.rng.IntN(len(members))
	}
	odds := w.rng.Float64() / 2
	switch cuts {
	case OneAlone:
		return func(from, to int) bool { return from == one || to == one }
	case OneDeaf:
		return func(_, to int) bool { return to == one }
	case OneMute:
		return func(from, _ int) bool { return from == one }
	case OneWay:
		return func(int, int) bool { return w.chance(odds) }
	case Chain:
		return func(from, to int) bool { return at[from]-at[to] > 1 || at[to]-at[from] > 1 }
	}
	return func(from, to int) bool { return (at[from] < share) != (at[to] < share) }
}

// cutAll cuts each direction of a link for which severed returns true, and restores the others.
func (w *World) cutAll(severed func(from, to int) bool) {
	w.net.eachLink(func(from, to int, l *link) { l.cut = from != to && severed(from, to) })
}

// tellCuts reports cut links to the drivers, as a transport does.
func (w *World) tellCuts() {
	w.eachHost(func(h *host) {
		for p := range w.members {
			if p != h.index && (w.net.links[h.index][p].cut || w.net.links[p][h.index].cut) {
				h.connect(p, false)
			}
		}
	})
}

// heal ends all cuts.
func (w *World) heal() {
	w.cutAll(func(_, _ int) bool { return false })
	w.eachHost((*host).connectAll)
}
