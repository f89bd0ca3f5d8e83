package users

import (
	"regexp"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// MayAskReceipt reports whether the client may ask for a receipt, by a topic below topic.ReceiptPrefix. It may unless a rule that
// begins with this prefix denies it: neither $SYS/# nor the default does.
func (r *Rules) MayAskReceipt(user, client, request string, qos byte) bool {
	c := r.receiptRule(names{user, client}, request, caseOf(qos, false))
	return c == nil || c.allow
}

// receiptRule returns the first check that names the receipt, or nil.
func (r *Rules) receiptRule(who names, request string, in cases) *check {
	request = shortestPlace(request)
	for i := range r.subscribe {
		c := r.subscribe[i]
		if c.cases&in == 0 || !strings.HasPrefix(c.filter, topic.ReceiptPrefix) || c.exact && c.filter != request {
			continue
		}
		if c.filter = shortestPlace(c.filter); c.covers(who, request) || !c.allow && c.overlaps(who, request) {
			return &r.subscribe[i]
		}
	}
	return nil
}

// place matches INDEX[.NUMBER], and captures both without leading zeros.
var place = regexp.MustCompile(`^0*(\d+)(?:\.0*(\d*))?$`)

// shortestPlace gives all spellings of a message's place one form, so that 07.0 does not get around a rule about 7.
func shortestPlace(request string) string {
	levels := strings.Split(request, "/")
	if m := place.FindStringSubmatch(levels[2]); m != nil {
		levels[2] = strings.TrimSuffix(m[1]+"."+m[2], ".")
	}
	return strings.Join(levels, "/")
}

// MayAskReceipt is Rules.MayAskReceipt with the user's permissions.
func (s *Store) MayAskReceipt(user, client, request string, qos byte) bool {
	return s.permissions.Load().of(user).MayAskReceipt(user, client, request, qos)
}
