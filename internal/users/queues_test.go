package users

import (
	"fmt"
	"strings"
	"testing"
)

// subscribing makes rules of a list such as "+a/# -$queue/jobs". What none matches is denied.
func subscribing(t *testing.T, list string) *Rules {
	t.Helper()
	var rules []Rule
	for word := range strings.FieldsSeq(list) {
		filter, exact := strings.CutPrefix(word[1:], "=")
		rules = append(rules, Rule{Allow: word[0] == '+', Subscribe: true, Filter: filter, Exact: exact})
	}
	r, err := NewRules(rules, false)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRulesThatNameQueues(t *testing.T) {
	for _, test := range []struct{ rules, queue, filter, want string }{
		{"+jobs/#", "jobs", "jobs/#", "create"},
		{"+jobs/# -#", "jobs.dead", "jobs/#", "create"},
		{"+jobs/1", "jobs", "jobs/#", "no"},
		{"+jobs/# -$queue/#", "jobs", "jobs/#", "no"},
		{"-$queue/+ +#", "jobs", "jobs/#", "no"},
		{"-$queue/jobs +#", "jobs.dead", "jobs/#", "no"},
		{"-$queue/jobs +$queue/# +#", "jobs.dead", "jobs/#", "no"},
		{"-$queue/jobs/# +#", "jobs", "$foxmq/refused/#", "no"},
		{"-$queue/jobs +#", "other", "jobs/#", "create"},
		{"-$queue/+/jobs/1 +#", "jobs", "jobs/#", "no"},
		{"-$queue/+/mail/# +#", "jobs", "jobs/#", "create"},
		{"-$queue/${username} +#", "jobs", "jobs/#", "no"},
		{"-=$queue/jobs/jobs/# +#", "jobs", "jobs/#", "no"},
		{"+$queue/jobs", "jobs", "jobs/#", "join"},
		{"+$queue/jobs", "other", "jobs/#", "no"},
		{"+$queue/jobs/#", "jobs", "#", "join"},
		{"+$queue/+/+/#", "jobs", "#", "join"},
		{"+$queue/%u", "ann", "jobs/#", "join"},
		{"+$queue/jobs/jobs/#", "jobs", "jobs/#", "create"},
		{"+=$queue/jobs/jobs/#", "jobs", "jobs/#", "create"},
		{"+$queue/jobs/jobs/#", "jobs", "#", "no"},
		{"+$queue/jobs -$queue/# -#", "jobs.dead", "jobs/#", "join"},
		{"+$queue/jobs -$queue/jobs.dead", "jobs.dead", "jobs/#", "no"},
		{"+$queue/jobs -$queue/jobs.dead", "jobs", "jobs/#", "join"},
		{"-$queue/jobs +$queue/jobs.dead", "jobs.dead", "jobs/#", "join"},
		{"-jobs/secret +$queue/jobs", "jobs", "jobs/#", "no"},
	} {
		r := subscribing(t, test.rules)
		join, create := r.MayJoin("ann", "c", test.queue, test.filter, 1)
		got := map[[2]bool]string{{}: "no", {true}: "join", {true, true}: "create"}[[2]bool{join, create}]
		if got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
		if join && !r.MayTake("ann", "c", test.queue, "jobs/1") {
			t.Errorf("%+v: a member gets no message", test)
		}
	}
}

func TestRulesThatNameReceipts(t *testing.T) {
	for _, test := range []struct {
		rules, request string
		want           bool
	}{
		{"", "7", true},
		{"-$SYS/# -#", "7", true},
		{"+$SYS/# -$SYS/receipts/#", "7/detached", false},
		{"-$SYS/receipts/+", "7.1", false},
		{"+$SYS/receipts/+/detached -$SYS/receipts/#", "7/detached", true},
		{"-$SYS/receipts/7", "007.00", false},
		{"-$SYS/receipts/7.0", "7", false},
		{"-$SYS/receipts/7", "7.1", true},
		{"-$SYS/receipts/7", "70", true},
	} {
		q := Question{Subscribe: true, Topic: "$SYS/receipts/" + test.request}
		got, why := subscribing(t, test.rules).Explain(&q, func(place int) string { return fmt.Sprint(place) })
		if got != test.want {
			t.Errorf("%+v: got %v: %s", test, got, why)
		}
	}
}

func TestADenyOfReceiptsIsNotHiddenBySYS(t *testing.T) {
	p := permissions{users: map[string]*Rules{"ann": subscribing(t, "+$SYS/# -$SYS/receipts/# +$SYS/receipts/7")}}
	if got := fmt.Sprint(p.shadowed()); got != "[3]" {
		t.Errorf("rules without effect: %s", got)
	}
}
