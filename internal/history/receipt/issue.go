package receipt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// Cluster is the part of the node that an Issuer uses.
type Cluster interface {
	// Reach waits until the node has applied the index. It fails if the cluster has not ordered
	// that index yet.
	Reach(ctx context.Context, index uint64) error
	// Certify waits for the votes of a supermajority on a Merkle tree of the stream that ends at
	// the index or later.
	Certify(ctx context.Context, index uint64) (*Certificate, error)
}

// History is the stored stream.
type History interface {
	Entry(index uint64) (*leaf.Entry, error)
	// Withholds reports whether a message of the index was erased, or its topic is excluded from
	// the history.
	Withholds(index uint64, m *leaf.Item) bool
	// Prove returns the Merkle inclusion proof of an index, in the stream's tree as it was at the
	// index given as last.
	Prove(index, last uint64) ([]merkle.Hash, error)
}

const (
	maxRequests = 32 // requests that are served at the same time; each holds a message in memory
	issueWithin = 20 * time.Second
)

// ErrTimeout is returned by Issue if the receipt could not be made in time. A later request
// may succeed.
var ErrTimeout = errors.New("no supermajority voted in time, or too many receipts are requested; try again")

var errWithheld = errors.New("the message was erased, or its topic is left out of the history")

// Issuer makes receipts.
//
// Concurrency: safe for use by many goroutines.
type Issuer struct {
	cluster  Cluster
	history  History
	requests *semaphore.Weighted
	working  sync.Mutex // held while reading and hashing, so that all requests together use at most one processor
}

// NewIssuer returns the issuer of a node.
func NewIssuer(c Cluster, h History) *Issuer {
	return &Issuer{cluster: c, history: h, requests: semaphore.NewWeighted(maxRequests)}
}

// Issue returns an encoded receipt, unless the function permit returns an error for the message.
func (iss *Issuer) Issue(ctx context.Context, q Request, permit func(*leaf.Item) error) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, issueWithin)
	defer cancel()
	encoded, err := iss.issue(ctx, q, permit)
	if errors.Is(err, context.DeadlineExceeded) {
		err = ErrTimeout
	}
	return encoded, err
}

func (iss *Issuer) issue(ctx context.Context, q Request, permit func(*leaf.Item) error) ([]byte, error) {
	if err := iss.cluster.Reach(ctx, q.Index); err != nil {
		return nil, err
	}
	if err := iss.requests.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer iss.requests.Release(1)
	r, err := iss.find(q)
	if err != nil {
		return nil, err
	}
	if err := permit(r.Message()); err != nil {
		return nil, err
	}
	if iss.history.Withholds(q.Index, r.Message()) {
		return nil, errWithheld
	}
	c, err := iss.cluster.Certify(ctx, q.Index)
	if err != nil {
		return nil, err
	}
	if iss.history.Withholds(q.Index, r.Message()) { // check again: it may have been erased while the members voted
		return nil, errWithheld
	}
	r.Certificate = *c
	return iss.complete(r)
}

// find returns an incomplete receipt. It has the message and its Merkle path within its entry, but
// no path to the stream's root.
func (iss *Issuer) find(q Request) (r *Receipt, err error) {
	iss.working.Lock()
	defer iss.working.Unlock()
	e, err := iss.history.Entry(q.Index)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(e.Items, func(it leaf.Item) bool { return it.Kind == leaf.Message && it.Number == q.Number })
	if at < 0 {
		return nil, fmt.Errorf("index %d has no message with number %d", q.Index, q.Number)
	}
	r = &Receipt{
		Detached: q.Detached && len(e.Items[at].Payload) > 0,
		Index:    q.Index,
		Entry:    *e,
		Item:     uint64(at),
		Items:    uint64(len(e.Items)),
	}
	r.Entry.Items = []leaf.Item{e.Items[at]}
	var h leaf.Hasher
	items := container.Map(e.Items, func(it leaf.Item) merkle.Hash { return h.Item(&it) })
	r.ItemPath, err = merkle.Prove(merkle.Leaves(items), r.Item, r.Items)
	return r, err
}

// complete adds the Merkle path from the entry to the root that the members signed, and encodes
// the receipt.
func (iss *Issuer) complete(r *Receipt) (encoded []byte, err error) {
	if r.Index < r.Head.First {
		return nil, fmt.Errorf("index %d was ordered before machine level %d; receipts begin at index %d",
			r.Index, level.Receipts, r.Head.First)
	}
	iss.working.Lock()
	defer iss.working.Unlock()
	r.Path, err = iss.history.Prove(r.Index, r.Head.Last)
	if err != nil {
		return nil, fmt.Errorf("this node lacks a part of the proof; try again, or ask another node: %w", err)
	}
	if !r.included() {
		return nil, errors.New("this node's history does not match the signed hash; ask another node")
	}
	return r.Encode(), nil
}
