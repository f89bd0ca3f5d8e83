package inspect

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/replica"
)

// Bounds on lists.
const (
	maxLimit = 10_000  // rows of a page
	maxDepth = 500_000 // rows from the start of a list to the end of the requested page
	maxKept  = 1 << 21 // sort keys that a node keeps until their rows are asked for
)

// Paging selects a page of a list.
type Paging struct {
	Page  int    `query:"page" default:"1" from:"1" to:"500000"`
	Limit int    `query:"limit" default:"100" from:"1" to:"10000" jsonschema:"rows per page"`
	Order string `query:"order" default:"asc" of:"asc,desc"`
}

func (p Paging) paging() Paging { return p }

func (p Paging) check() error {
	if p.Page < 1 || p.Limit < 1 || p.Limit > maxLimit || p.Page > maxDepth/p.Limit {
		return fmt.Errorf("only the first %d rows can be listed: filter them, or reverse the order", maxDepth)
	}
	return nil
}

func (p Paging) direction() int {
	if p.Order == "desc" {
		return -1
	}
	return 1
}

// List is a page of a list.
type List[R any] struct {
	Data []R  `json:"data"`
	Meta Meta `json:"meta"`
}

// Meta describes a page.
type Meta struct {
	Page    int  `json:"page"`
	Limit   int  `json:"limit"`
	Count   int  `json:"count" jsonschema:"the number of rows on all pages together"`
	HasNext bool `json:"hasnext"`
	Origin

	Unasked int `json:"unasked_clients,omitzero" jsonschema:"how many connected clients are known only from the replicated state, because their nodes were not asked"`
}

// query filters and sorts a list.
type query interface {
	Check() error
	paging() Paging
}

// source provides one part of a list: this node's own rows, or the replicated ones. Its functions
// run on the apply goroutine (walk.go).
type source[Q, R any] struct {
	scan func(m *replica.Machine, q *Q, goOn func() bool, found func(key))
	row  func(m *replica.Machine, k key) *R // nil if the row has disappeared since the scan
}

// lister builds a list of rows of type R from several parts: one from each node, and one from the
// replicated state. It first merges only the sort keys of each part's first rows, and then fetches
// only the rows of the page. So the last page costs little more than the first.
type lister[Q query, R any] struct {
	cluster *Cluster
	local   source[Q, R]
	stored  func(answered []int) source[Q, R]
	keys    *rpc.Question[Q, selection]
	rows    *rpc.Question[excerpt, []*R]

	mu   sync.Mutex
	kept []*keptSelection // oldest first; guarded by mu
}

// selection holds the sort keys of the first rows of one node's part of a list.
type selection struct {
	Ticket uint64 // names this selection in a later request for its rows
	Count  int    // how many rows the whole part has
	Keys   []byte
}

// excerpt asks a node for some of the rows whose keys it has sent in a selection.
type excerpt struct {
	Ticket     uint64
	Skip, Take int
}

// keptSelection is a selection that a node keeps until its rows are requested.
type keptSelection struct {
	ticket uint64
	keys   []key
}

func newLister[Q query, R any](
	c *Cluster, name string, local source[Q, R], stored func([]int) source[Q, R],
) *lister[Q, R] {
	l := &lister[Q, R]{cluster: c, local: local, stored: stored}
	l.keys = rpc.Define(c.cfg.Members, name, l.selectKeys)
	l.rows = rpc.Define(c.cfg.Members, name+"/rows", l.readRows)
	return l
}

func (l *lister[Q, R]) list(ctx context.Context, q *Q, f focus) (list List[R], err error) {
	var asked []int
	var unasked int
	err = l.cluster.withState(func(m *replica.Machine) { asked, unasked = l.cluster.nodesFor(m, f) })
	if err != nil {
		return list, err
	}

	p := (*q).paging()
	answers, silent := askEach(ctx, l.keys, asked, q)
	var nodes []int
	var keys [][]byte
	count := 0
	for _, a := range answers {
		nodes, keys = append(nodes, a.Node), append(keys, a.Value.Keys)
		count += min(max(a.Value.Count, 0), math.MaxInt/(2*len(answers)))
	}
	stored := l.stored(nodes)
	storedKeys, storedCount, err := l.scan(ctx, stored, q)
	if err != nil {
		return list, err
	}
	count += storedCount

	// The nodes' parts come first, and the part from the replicated state last.
	parts := mergeKeys(append(keys, encodeKeys(storedKeys)), p.Page*p.Limit, p.direction())
	skip := min(len(parts), (p.Page-1)*p.Limit)
	wanted := make([]excerpt, len(nodes)+1)
	for i, part := range parts {
		if i < skip {
			wanted[part].Skip++
		} else {
			wanted[part].Take++
		}
	}
	rows := make([][]*R, len(wanted))
	fetched, late := l.rows.Each(ctx, nodes, func(node int) *excerpt {
		part := slices.Index(nodes, node)
		wanted[part].Ticket = answers[part].Value.Ticket
		return &wanted[part]
	})
	for _, a := range fetched {
		rows[slices.Index(nodes, a.Node)] = a.Value
	}

	origin := Origin{Silent: append(silent, late...)}
	list = List[R]{[]R{}, Meta{p.Page, p.Limit, count, count > p.Page*p.Limit, origin, unasked}}
	rows[len(nodes)], list.Meta.Index, err = l.read(ctx, stored, storedKeys, &wanted[len(nodes)])
	for _, part := range parts[skip:] {
		if len(rows[part]) == 0 {
			continue
		}
		if row := rows[part][0]; row != nil {
			list.Data = append(list.Data, *row)
		}
		rows[part] = rows[part][1:]
	}
	return list, err
}

// scan returns a source's sort keys from its first row up to the end of the requested page, and the
// total number of its matching rows.
func (l *lister[Q, R]) scan(ctx context.Context, s source[Q, R], q *Q) (keys []key, count int, err error) {
	if err := (*q).Check(); err != nil {
		return nil, 0, err
	}
	p := (*q).paging()
	t := top{n: p.Page * p.Limit, direction: p.direction()}
	err = l.cluster.walk(ctx, func(m *replica.Machine, goOn func() bool) { s.scan(m, q, goOn, t.add) }, t.trim)
	return t.sorted(), t.count, err
}

// read returns the rows that e selects from keys, and the stream's index at the time when the last
// row was read.
func (l *lister[Q, R]) read(
	ctx context.Context, s source[Q, R], keys []key, e *excerpt,
) (rows []*R, index uint64, err error) {
	if e.Skip < 0 || e.Take < 0 || e.Take > maxLimit || e.Skip > len(keys)-e.Take {
		return nil, 0, errors.New("too many list requests are in progress; try again")
	}
	err = l.cluster.walk(ctx, func(m *replica.Machine, goOn func() bool) {
		for _, k := range keys[e.Skip:][:e.Take] {
			rows = append(rows, s.row(m, k))
			if !goOn() {
				return
			}
		}
		index = m.Index()
	}, nil)
	return rows, index, err
}

// selectKeys returns the first keys of this node's part, and keeps them for readRows.
func (l *lister[Q, R]) selectKeys(ctx context.Context, q *Q) (selection, error) {
	keys, count, err := l.scan(ctx, l.local, q)
	if err != nil {
		return selection{}, err
	}
	ticket := rand.Uint64()
	l.keep(&keptSelection{ticket, slices.Clone(keys)})
	time.AfterFunc(3*rpc.Timeout, func() { l.take(ticket) })
	return selection{ticket, count, encodeKeys(keys)}, nil
}

func (l *lister[Q, R]) readRows(ctx context.Context, e *excerpt) ([]*R, error) {
	rows, _, err := l.read(ctx, l.local, l.take(e.Ticket), e)
	return rows, err
}

// keep stores a selection, and drops the oldest selections if all together have more than
// maxKept keys.
func (l *lister[Q, R]) keep(k *keptSelection) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kept = append(l.kept, k)
	room := maxKept
	for i, k := range slices.Backward(l.kept) {
		room -= max(len(k.keys), 1024)
		if room < 0 {
			l.kept = slices.Delete(l.kept, 0, i+1)
			return
		}
	}
}

// take removes a selection and returns its keys, or nil if it is gone.
func (l *lister[Q, R]) take(ticket uint64) (keys []key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.kept, func(k *keptSelection) bool { return k.ticket == ticket }); i >= 0 {
		keys = l.kept[i].keys
		l.kept = slices.Delete(l.kept, i, i+1)
	}
	return keys
}

// matchesOptional reports whether a value equals *wanted. A nil wanted matches every value.
func matchesOptional[T comparable](wanted *T, value T) bool { return wanted == nil || *wanted == value }
