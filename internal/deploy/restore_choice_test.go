package deploy

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/setup"
)

func newBook(t *testing.T) *addressbook.Book {
	t.Helper()
	book, _, err := addressbook.Generate([]string{"a:19793", "b:19793"})
	if err != nil {
		t.Fatal(err)
	}
	return book
}

func textOf(t *testing.T, book *addressbook.Book) []byte {
	t.Helper()
	text, err := book.Text()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// restoreOnEmptyHosts returns the restore of a cluster's backup, for a site that has delivered a book.
func restoreOnEmptyHosts(t *testing.T, ofBackup, ofSite *addressbook.Book) *restore {
	t.Helper()
	r := &restore{run: &run{}, restoration: &setup.Restoration{}, surveys: map[*host]survey{}}
	r.backup = &Backup{File: &backup.File{Founding: ofBackup, List: booklist.Of(ofBackup)}}
	for i, m := range ofSite.Members {
		d := &setup.Delivery{Name: m.Addr[:1], Member: true}
		d.Keys = setup.Keys{Book: textOf(t, ofSite), KeyFile: addressbook.KeyFile(i), Delivered: true}
		d.Keys.Key = []byte("key")
		d.Keys.Fingerprint = addressbook.Fingerprint(m.Key)
		r.hosts = append(r.hosts, &host{Delivery: d, files: &hostFiles{}})
	}
	return r
}

func TestARestoreChoosesItsCluster(t *testing.T) {
	own, other := newBook(t), newBook(t)
	third := booklist.Of(own)
	third.Number = 3

	undelivered := func(r *restore) {
		for _, h := range r.hosts {
			h.Keys.Delivered = false
		}
	}
	for name, c := range map[string]struct {
		site   *addressbook.Book
		change func(r *restore)
		want   string
	}{
		"the same members": {own, func(*restore) {}, "own"},
		"a host has a key that the site lacks": {own, func(r *restore) {
			r.hosts[0].Keys.Key = nil
			r.surveys[r.hosts[0]] = survey{Keys: map[string]string{"key_9.pem": r.hosts[0].Keys.Fingerprint}}
		}, "own"},
		"a key is lost":      {own, func(r *restore) { r.hosts[0].Keys.Key = nil }, "new keys"},
		"a member has left":  {own, func(r *restore) { r.hosts = r.hosts[:1] }, "new keys"},
		"new keys are asked": {own, func(r *restore) { r.NewCluster = true }, "new keys"},
		"a member has come and gone": {own, func(r *restore) {
			r.surveys[r.hosts[1]] = survey{Book: textOf(t, identity.BookOf(own, third))}
		}, "new keys"},
		"a checkout from before the first deploy lacks a change of members": {own, func(r *restore) {
			undelivered(r)
			r.backup.List = booklist.Of(other)
		}, "new keys"},
		"an old copy of the site has retired keys": {own, func(r *restore) {
			r.surveys[r.hosts[0]] = survey{Book: textOf(t, other)}
		}, "new keys"},
		"a host links to its key": {own, func(r *restore) {
			r.hosts[0].Keys.Key = nil
			r.hosts[0].files.BookKeys = []string{r.hosts[0].Keys.Fingerprint}
			r.surveys[r.hosts[0]] = survey{Keys: map[string]string{"key_0.pem": unreadable}}
		}, "own"},
		"another cluster, which the site has not seen running": {other, func(r *restore) {
			undelivered(r)
			r.hosts[0].node.Histories = []string{setup.HistoryFile(r.hosts[0].Keys.Fingerprint)}
		}, "refused"},
		"a new site":             {other, undelivered, "new"},
		"another cluster":        {other, func(*restore) {}, "refused"},
		"another cluster, asked": {other, func(r *restore) { r.NewCluster = true }, "new keys"},
	} {
		r := restoreOnEmptyHosts(t, own, c.site)
		c.change(r)

		got := "new"
		switch {
		case r.checkOrigin() != nil:
			got = "refused"
		case r.whyNewCluster() == "":
			got = "own"
		case r.needsNewKeys():
			got = "new keys"
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestARestoreOverwritesNoKey(t *testing.T) {
	book := newBook(t)
	r := restoreOnEmptyHosts(t, book, book)
	h := r.hosts[0]

	for _, c := range []struct {
		onHost map[string]string
		want   string
	}{
		{nil, "address-book.toml key_0.pem"},
		{map[string]string{"key_7.pem": h.Keys.Fingerprint}, "address-book.toml"},
		{map[string]string{"key_0.pem": "another"}, "address-book.toml key_" + h.Keys.Fingerprint + ".pem"},
	} {
		r.surveys[h] = survey{Keys: c.onHost}
		if got := strings.Join(slices.Sorted(maps.Keys(r.keysFor(h, nil))), " "); got != c.want {
			t.Errorf("a host with %v gets %q, want %q", c.onHost, got, c.want)
		}
	}
}
