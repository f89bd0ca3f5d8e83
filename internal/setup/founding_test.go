package setup

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/util/container"
)

func (f *fixture) expectFounders(want string) {
	f.t.Helper()
	for _, d := range f.prepare(true).Hosts {
		var addrs []string
		if book, err := addressbook.Parse("book", d.Keys.FoundingBook); err == nil {
			addrs = container.Map(book.Members, func(m addressbook.Member) string { return m.Addr })
		}
		if got := strings.Join(addrs, " "); got != want {
			f.t.Errorf("%s would found the cluster with %q, want %q", d.Name, got, want)
		}
	}
}

func TestTheFoundersMayChangeUntilTheClusterIsFounded(t *testing.T) {
	f := foundedSite(t)
	f.up = founders[:2]
	f.reason = "waiting for members 2, 3" + recovery.AwaitsFounders
	f.run(Request{Remove: []string{"c", "d"}, Members: []string{"e"}}, "still wait to found", "Steps:[]")
	f.run(Request{Rename: []string{"a=a:20000"}}, "still wait to found")
	f.expectFounders("a:20000 b:19793 e:19793")
	f.expect("delivered/b/address-book.toml", `"d:19793"`)

	all := f.prepare(false)
	f.must(all.KeepFoundingBooks(t.Context()))
	later := f.prepare(false)
	for i, d := range later.Hosts {
		if string(d.Keys.Book) != string(all.Hosts[i].Keys.FoundingBook) || d.Keys.Joining || len(later.Steps) > 0 {
			t.Errorf("%s has %+v, and these steps are left: %v", d.Name, d.Keys, later.Steps)
		}
	}
}

func TestNoClusterIsFoundedWithoutOneOfItsFirstMembers(t *testing.T) {
	f := foundedSite(t)
	f.run(Request{Remove: founders, Members: []string{"e"}})
	f.expectFounders("")
}

func TestAWipedMemberIsNoSignOfANewCluster(t *testing.T) {
	f := foundedSite(t)
	f.up = founders
	f.run(Request{})

	f.up = founders[3:]
	f.reason = "waiting for members 0, 1, 2" + recovery.AwaitsFounders
	f.run(Request{Remove: []string{"c"}}, "foxmq members remove 2")
}
