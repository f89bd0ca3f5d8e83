package webhook

import (
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

const (
	mostDenials = 32              // in a Send of which nothing is taken; then the bridge pauses
	deniedPause = 2 * time.Second // for so long
	memory      = time.Minute     // how long a finding about a key holds
	mostKnown   = 1 << 16         // records and keys that are remembered
)

// denials tells a 403, 404 or 405 for one record from one for all. A record is to blame if it is denied before and after the server
// takes another, or if the server takes the next one of its key. It is safe for concurrent use.
type denials struct {
	mu      sync.Mutex
	proof   time.Time // when the latest request began that the server has taken
	records map[connector.Place]denial
	barred  map[string]time.Time // keys of which the server denies all, and when that was found
	count   int                  // denials in this Send; -1 once a request is taken
}

type denial struct{ first, last time.Time }

func (d *denials) begin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.count = 0; d.records == nil || len(d.records)+len(d.barred) > mostKnown {
		d.records, d.barred = map[connector.Place]denial{}, map[string]time.Time{}
	}
}

// tooMany counts a denial, and reports whether the server seems to deny everything.
func (d *denials) tooMany() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.count >= 0 {
		d.count++
	}
	return d.count >= mostDenials
}

func (d *denials) latest() (proof time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.proof
}

func (d *denials) taken(began time.Time, records []connector.Record) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.count = -1; began.After(d.proof) {
		d.proof = began
	}
	for i := range records {
		delete(d.records, records[i].Place)
		delete(d.barred, records[i].Key)
	}
}

// judge returns the outcome of a denied record, which is the first at the positions in key, and whether to try the next one. So many
// of its key were denied before it, and proof is from before its request. If the server is mended between two requests, the first is
// set aside for nothing, so the same records are tried ahead only once a minute.
func (d *denials) judge(records []connector.Record, key []int, before int, proof time.Time, doubt error) (outcome error, tryNext bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r, now := &records[key[0]], time.Now()
	first := d.records[r.Place].first
	ahead := key[1:min(len(key), connector.Doubted-before)]
	untried := slices.ContainsFunc(ahead, func(i int) bool { return now.Sub(d.records[records[i].Place].last) > memory })
	proven := !first.IsZero() && proof.After(first)
	if before == 0 && (proven || now.Sub(d.barred[r.Key]) < memory) {
		if proven && !untried && len(ahead) == connector.Doubted-1 {
			d.barred[r.Key] = now
		}
		delete(d.records, r.Place)
		return &connector.Refusal{Reason: doubt.Error()}, false
	}
	if first.IsZero() {
		first = now
	}
	d.records[r.Place] = denial{first, now}
	return doubt, untried
}
