package admin

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

func TestQuorumWarningCountsMembersThatTakePart(t *testing.T) {
	for _, test := range []struct {
		member  Member
		unready string
		want    string
	}{
		{Member{Connected: true}, "", ""},
		{Member{Connected: true}, "draining", ""},
		{Member{Connected: true}, "catching up", "member 0 is not ready"},
		{Member{Connected: true, Unresponsive: true}, "", "member 0 is unresponsive"},
		{Member{}, "", "2 of 4 members would be left, and it takes 3; member 0 is not connected"},
	} {
		list := MemberList{Quorum: 3, Members: []Member{
			test.member, {Node: 1, Connected: true}, {Node: 2, Connected: true}, {Node: 3, Self: true},
		}}
		var report inspect.Node
		report.Ready = test.unready == ""
		report.Reason = test.unready

		got := quorumWarning(list, []inspect.Node{report})
		if !strings.HasSuffix(got, test.want) || test.want == "" && got != "" {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
