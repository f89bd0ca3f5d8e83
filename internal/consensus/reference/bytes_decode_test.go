package reference_test

import "github.com/foxmq/foxmq/internal/consensus/graphtest"

const (
	headBytes = 3   // bytes that describe the cluster
	stepBytes = 6   // bytes that describe one event
	maxSteps  = 160 // more events would take the reference implementation too long
)

// decodeGraph returns the graph that a byte string encodes. Every string is valid, so that a fuzzer
// can change any byte. Zero bytes give the simplest graph: members create events in rotation, each
// with the latest event of every other member as a parent.
//
// The first three bytes describe the cluster:
//
//	0  members, 1 to 7
//	1  consensus.Config.CoinPeriod, 3 to 6; consensus.Config.RoundsKept; the duration of a step
//	   (one event is created per step)
//	2  two members that may be faulty, 4 bits each; 15 means all members
//
// Each event is described by six bytes:
//
//	0  low 4 bits: how many members the rotation skips; high 4 bits: the delay, in steps, until the
//	   event reaches the observer, an extra node whose order of insertion becomes the order
//	   of Graph.Events
//	1  a bit for each member of which the event takes no parent
//	2  a bit for each member of which the event takes an older event than the latest as a parent
//	3  how much older; whether the creator's clock is right, stopped, slow or fast; the number of transactions
//	4  event.Event.Coin
//	5  low 4 bits: how a faulty member falsifies the event; high 4 bits: where or by how much
//
// Correct members only use parents that they could insert together with all ancestors, and give
// each event the first round that they have not decided as its birth round. Their clocks may be
// wrong and their choice of parents unusual, because consensus must not depend on either.
func decodeGraph(data []byte, open graphtest.Open) *graphtest.Graph {
	var head [headBytes]byte
	data = data[copy(head[:], data):]
	g := &graphtest.Graph{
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
	others byte // a bit for each other member of which the event takes a parent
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
