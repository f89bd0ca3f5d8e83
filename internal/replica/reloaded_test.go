package replica_test

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/replica"
)

// reloaded is a lending machine of four members, with a twin that is now and then loaded from its
// records and must do the same.
type reloaded struct {
	*replica.Machine
	t       *testing.T
	limits  replica.Limits
	twin    *replica.Machine
	disk    records
	now     int64
	every   uint64 // transactions between two loads
	lag     int64  // if not 0, transactions have an expectation that is so far ahead
	headers [4]replica.Header
	setups  []func(*replica.Machine) // see configure
}

func newReloaded(t *testing.T, level int, limits replica.Limits) *reloaded {
	r := &reloaded{
		Machine: replica.New(4, limits),
		t:       t,
		limits:  limits,
		twin:    replica.New(4, limits),
		disk:    records{},
		now:     1e9,
		every:   1,
	}
	r.raise(level)
	for i := range r.headers {
		r.headers[i].Incarnation = 1
	}
	return r
}

func (r *reloaded) raise(level int) {
	r.Raise(level)
	r.twin.Raise(level)
}

func (r *reloaded) apply(node int, cmd replica.Command) *replica.Result {
	r.t.Helper()
	decoded, err := replica.DecodeCommand(cmd.Append(nil))
	if err != nil || !bytes.Equal(decoded.Append(nil), cmd.Append(nil)) {
		r.t.Fatalf("%+v is decoded as %+v, %v", cmd, decoded, err)
	}
	tx := nextTransaction(r.Machine, &r.headers, node, cmd)
	if r.lag != 0 {
		tx = append(replica.AppendExpectation(replica.AppendSalt(nil, 0, 0), r.now+r.lag), tx...)
	}
	var res, other replica.Result
	space := make([]replica.Publish, 1)
	r.Lend(space)
	r.ApplyFrom(r.now, originOf(node), tx, &res)
	r.twin.PackAfter(0) // which must make no difference either
	r.twin.ApplyFrom(r.now, originOf(node), tx, &other)
	if !bytes.Equal(res.AppendDigest(nil), other.AppendDigest(nil)) ||
		r.Tree() != r.twin.Tree() || held(r.Machine) != held(r.twin) ||
		!reflect.DeepEqual(r.ViewWorkQueues(), r.twin.ViewWorkQueues()) {
		r.t.Fatalf("a loaded machine differs after %+v", cmd)
	}
	if r.Price() != r.twin.Price() {
		r.t.Fatalf("%+v counts %v of work, but %v on a loaded machine", cmd, r.Price(), r.twin.Price())
	}
	if r.CountedBytes() != r.twin.CountedBytes() {
		r.t.Fatalf("%+v leaves %d bytes, but %d on a loaded machine", cmd, r.CountedBytes(), r.twin.CountedBytes())
	}
	mine, _ := r.ViewAccounts(1000)
	loaded, _ := r.twin.ViewAccounts(1000)
	if err := r.Audit(); err != nil || !slices.Equal(mine, loaded) {
		r.t.Fatalf("after %+v: %v; the accounts are %v, and %v on a loaded machine", cmd, err, mine, loaded)
	}
	for i := range res.Effects {
		if e := &res.Effects[i]; e.Kind == replica.Deliver {
			e.Message = e.Message.Keep()
		}
	}
	clear(tx) // nothing may refer to these
	clear(space)
	if !reflect.DeepEqual(unpacked(&res), unpacked(&other)) {
		r.t.Fatalf("%+v has the effects %+v, but %+v on a loaded machine", cmd, res.Effects, other.Effects)
	}
	if r.Index()%r.every == 0 {
		r.twin.Flush(func(_, _ []byte) {})
		hash := r.twin.Hash()
		if r.reload(); hash != r.Hash() || r.twin.Hash() != hash || r.twin.Digest() != r.Digest() {
			r.t.Fatalf("a loaded machine has another hash after %+v", cmd)
		}
	}
	return &res
}

func (r *reloaded) reload() {
	r.t.Helper()
	err := r.disk.flush(r.Machine)
	if err == nil {
		r.twin, err = replica.Load(4, r.limits, r.disk.sorted())
	}
	if err != nil {
		r.t.Fatal(err)
	}
	for _, setup := range r.setups {
		setup(r.twin)
	}
}

// configure sets something that the records do not have, on the machine and on every twin.
func (r *reloaded) configure(setup func(*replica.Machine)) {
	setup(r.Machine)
	setup(r.twin)
	r.setups = append(r.setups, setup)
}
