package graphtest

const (
	headBytes = 3   // bytes that describe the cluster
	stepBytes = 6   // bytes that describe one event
	maxSteps  = 160 // more events would take the reference implementation too long
)

// FromBytes returns the graph that a byte string encodes. Every string is valid, so that a fuzzer can change any byte.
// Zero bytes give the simplest graph: members create events in rotation, each with the latest event of every other member
// as a parent.
//
// The first three bytes describe the cluster:
//
//	0  members, 1 to 7
//	1  coin period, 3 to 6; rounds kept; how long a step lasts
//	2  two members that may be faulty, 4 bits each; 15 means all members
//
// Each event is described by six bytes:
//
// 0  low 4 bits: how many members are skipped; high 4 bits: the delay, in steps, until the event reaches the node whose insertion order
// the graph records
//
//	1  a bit for each member that gives no other-parent
//	2  a bit for each member that gives an older event than its latest
//	3  how much older; the state of the clock; transactions
//	4  coin
//	5  low 4 bits: how a faulty member falsifies the event; high 4 bits: where or by how much
//
// Correct members only use parents that they could insert together with all ancestors, and set the birth round
// accordingly. Their clocks may be wrong and their choice of parents unusual, because consensus must not depend on
// either.
func FromBytes(data []byte, open Open) *Graph {
	var head [headBytes]byte
	data = data[copy(head[:], data):]
	g := &Graph{
		Kind: "bytes", Members: 1 + int(head[0])%7,
		CoinPeriod: 3 + int(head[1])%4, RoundsKept: []int{26, 1, 2, 3}[head[1]/4%4],
	}
	p := newPlay(g, head[2], open)
	p.tick = []int64{1e6, 0, 1, 1000}[head[1]/16%4]
	for ; len(data) >= stepBytes && p.now < maxSteps; data = data[stepBytes:] {
		p.createEvent(decodeStep(data))
	}
	p.end()
	return g
}

// step describes how one event is created.
type step struct {
	skip   int
	delay  int  // steps until the event reaches the observer
	others byte // a bit for each member that provides an other-parent
	older  byte // a bit for each member whose parent is not its latest event
	back   int  // how many events before the latest the older ones are
	clock  int
	txs    int
	coin   byte
	lie    lie
	extent int // where or by how much the event is falsified
}

func decodeStep(b []byte) step {
	return step{
		skip: int(b[0] & 15), delay: int(b[0] >> 4), others: ^b[1], older: b[2],
		back: 1 + int(b[3]&7), clock: int(b[3] >> 3 & 7), txs: int(b[3] >> 6),
		coin: b[4], lie: lie(b[5] & 15), extent: int(b[5] >> 4),
	}
}
