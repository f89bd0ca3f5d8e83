package replica

import (
	"cmp"
	"math"
	"slices"
)

// recordQuota is the kind of a quota's record, see records.go.
const recordQuota = 50

// Values of a quota that are not amounts.
const (
	NoQuota   = math.MaxInt64 // only the user's share applies
	SameQuota = -1            // in SetQuota: it stays as it is
)

// AllAmounts returns the same amount for each pool.
func AllAmounts(n int64) (all Amounts) {
	for p := range all {
		all[p] = n
	}
	return all
}

// SetQuota limits what a user may hold in the whole cluster. It is an operator's command. A quota never raises a share, and what the
// user holds above it stays. The outcome is Full if Limits.Entries other users have quotas.
type SetQuota struct {
	User   string // the name of a Holder; empty for anonymous clients
	Limits Amounts
}

// quota has a user's quotas, of which at least one is not NoQuota.
type quota struct {
	mark
	user   string
	limits Amounts
}

func (*SetQuota) connection() uint64 { return 0 }

// Append implements Command.
func (c *SetQuota) Append(dst []byte) []byte {
	return appendQuota(append(dst, kindSetQuota), c.User, &c.Limits, SameQuota)
}

// appendQuota appends a user and pairs of a pool and its limit, except for limits with the value omitted.
func appendQuota(dst []byte, user string, limits *Amounts, omitted int64) []byte {
	dst = appendString(dst, user)
	for p, limit := range limits {
		if limit != omitted {
			dst = appendNumbers(dst, uint64(p), uint64(limit))
		}
	}
	return dst
}

func (d *decoder) setQuota() *SetQuota {
	if d.level < LevelWithShares {
		d.fail("unknown kind")
	}
	c := &SetQuota{User: string(d.block(maxHolderName)), Limits: AllAmounts(SameQuota)}
	for least := uint64(0); d.err == nil && len(d.rest) > 0; {
		p, limit := d.uvarint(), d.uvarint()
		if p < least || p >= uint64(Pools) || limit > NoQuota {
			d.fail("quota")
			break
		}
		c.Limits[p], least = int64(limit), p+1
	}
	return c
}

func (c *SetQuota) apply(m *Machine) Outcome {
	a := m.accounts.pin(Holder{UserHolder, c.User})
	defer m.accounts.unpin(a)
	q := cmp.Or(a.quota, &quota{user: c.User, limits: AllAmounts(NoQuota)})
	for p, limit := range c.Limits {
		if limit != SameQuota {
			q.limits[p] = limit
		}
	}
	switch {
	case q.limits == AllAmounts(NoQuota):
		m.quotas -= one(a.quota != nil)
		m.changes.drop(q)
		a.quota = nil
	case a.quota == nil && m.quotas >= m.limits.Entries:
		return Full
	default:
		m.quotas += one(a.quota == nil)
		m.changes.touch(q)
		a.quota = q
	}
	return Applied
}

func (q *quota) appendKey(dst []byte) []byte { return append(append(dst, recordQuota), q.user...) }

func (q *quota) appendValue(dst []byte) []byte { return appendQuota(dst, q.user, &q.limits, NoQuota) }

func (l *loader) quota() record {
	c, m := l.decoder.setQuota(), l.machine
	if l.decoder.err != nil || !l.check(c.apply(m) == Applied, "too many quotas") {
		return nil
	}
	a := m.accounts[Holder{UserHolder, c.User}]
	if !l.check(a != nil && a.quota != nil, "empty quota") {
		return nil
	}
	return a.quota
}

// AccountView says what a holder holds, and may hold.
type AccountView struct {
	Holder
	Held    Amounts
	Quota   Amounts // NoQuota where there is none
	Fullest int64   // the largest part of a pool or a quota that it holds, in millionths
}

func (m *Machine) viewAccount(a *account) AccountView {
	v := AccountView{Holder: a.Holder, Held: a.held, Quota: AllAmounts(NoQuota)}
	if a.quota != nil {
		v.Quota = a.quota.limits
	}
	for p := range Pools {
		v.Fullest = max(v.Fullest, v.Held[p]*1e6/max(1, min(v.Quota[p], m.limits.Size(p))))
	}
	return v
}

// ViewAccount returns a holder's account, which may be empty.
func (m *Machine) ViewAccount(h Holder) AccountView {
	return m.viewAccount(cmp.Or(m.accounts[h], &account{Holder: h}))
}

// ViewAccounts returns at most so many accounts, the fullest first, and how many there are.
func (m *Machine) ViewAccounts(most int) (list []AccountView, all int) {
	order := func(a, b AccountView) int {
		return cmp.Or(cmp.Compare(b.Fullest, a.Fullest), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	}
	cut := false // the list begins with the fullest ones so far, in order
	for _, a := range m.accounts {
		if v := m.viewAccount(a); !cut || order(v, list[most-1]) < 0 {
			list = append(list, v)
		}
		if len(list) == 2*most {
			slices.SortFunc(list, order)
			list, cut = list[:most], true
		}
	}
	slices.SortFunc(list, order)
	return list[:min(most, len(list))], len(m.accounts)
}
