//go:build linux

package deploy

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/setup"
)

const (
	onlyBob   = "[users.bob]\nhash = 'hidden'\n"
	bobAndEve = onlyBob + "[users.eve]\nhash = 'hidden'\n"

	undoes = "another copy of the site has deployed"
)

// copyOfSite returns the function that makes a copy of the present site the one to deploy.
func (w *world) copyOfSite() (use func()) {
	clone := func(hosts []*setup.Delivery) (clones []*setup.Delivery) {
		for _, d := range hosts {
			c := *d
			c.Files = maps.Clone(d.Files)
			c.Earlier = map[string][]string{}
			for name, versions := range d.Earlier {
				c.Earlier[name] = slices.Clone(versions)
			}
			clones = append(clones, &c)
		}
		return clones
	}
	kept := clone(w.site.Hosts)
	return func() { w.site.Hosts = clone(kept) }
}

// deploys deploys versions of a file one after the other.
func (w *world) deploys(name string, texts ...string) {
	w.t.Helper()
	for _, text := range texts {
		w.spread(name, text)
		if said := w.succeeds(Config{AllowOutage: true}); strings.Contains(said, "another copy") {
			w.t.Errorf("a needless warning:\n%s", said)
		}
	}
}

func TestAnOlderCopyUndoesNothingUnasked(t *testing.T) {
	const eveReturns = `a, f: users.toml: the user "eve" has the earlier password`
	for name, c := range map[string]struct {
		before, after []string // the versions of users.toml
		want          string
	}{
		"a user was removed":           {[]string{bobAndEve}, []string{onlyBob}, eveReturns},
		"the file was removed":         {[]string{bobAndEve}, []string{""}, eveReturns},
		"a user was added and removed": {[]string{onlyBob, bobAndEve}, []string{onlyBob}, eveReturns},
		"a user was removed twice":     {[]string{bobAndEve, onlyBob, bobAndEve}, []string{onlyBob}, eveReturns},
		"the file was removed twice":   {[]string{bobAndEve, "", bobAndEve}, []string{""}, eveReturns},
		"a user was added":             {[]string{onlyBob}, []string{bobAndEve}, `the user "eve" is gone`},
		"the file was added":           {nil, []string{onlyBob}, "users.toml is removed, and this copy has never"},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, "a f", func(w *world) {
				w.deploys("users.toml", c.before...)
				useOlder := w.copyOfSite()
				w.deploys("users.toml", c.after...)

				useOlder()
				before := w.snapshot()
				for _, cfg := range []Config{{DryRun: true}, {}} {
					said := w.fails(cfg, undoes, c.want, "--overwrite")
					if strings.Contains(said, "hidden") || strings.Contains(w.sent["a"], opPropose) {
						t.Errorf("it has said or sent too much:\n%s%s", said, w.sent["a"])
					}
				}
				w.fails(Config{Overwrite: []string{"a"}}, "\n  f: users.toml")
				if w.did(""); w.snapshot() != before {
					t.Errorf("the files have changed:\n%s", w.snapshot())
				}

				w.succeeds(Config{Overwrite: []string{AllHosts}, AllowOutage: true}, c.want)
				w.hosts["f"].has("users.toml", string(w.site.Hosts[1].Files["users.toml"]))
				w.succeeds(Config{}, "f: up to date")
				w.deploys("users.toml", onlyBob+"[users.later]\n")
			})
		})
	}
}

func TestALongLivedSiteStillKnowsItsOlderCopy(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		for i := range 2 * setup.MaxEarlier {
			w.spread("users.toml", fmt.Sprint("# ", i))
			w.noteVersions()
		}
		w.deploys("users.toml", onlyBob, bobAndEve)
		useOlder := w.copyOfSite()
		w.deploys("users.toml", onlyBob)

		useOlder()
		w.fails(Config{}, undoes, `"eve"`)
	})
}

func TestAnEarlierJobOfAPipelineDoesNotUndoARevert(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		w.deploys("users.toml", onlyBob)
		checkOut := w.copyOfSite()
		w.deploys("users.toml", bobAndEve)
		checkOut()
		w.succeeds(Config{Overwrite: []string{AllHosts}})

		checkOut()
		w.spread("users.toml", bobAndEve)
		w.fails(Config{}, undoes, `"eve"`)
	})
}

func TestACopyMayGoBackToItsOwnVersions(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		w.deploys("secrets/x", "one", "", "one", "two", "", "one")

		// The site's list is full, and drops a time at which it had the host's version.
		for range setup.MaxListed / 2 {
			w.spread("secrets/x", "one")
			w.spread("secrets/x", "two")
		}
		w.deploys("secrets/x", "one", "two")
		w.spread("secrets/x", "three")
		w.deploys("secrets/x", "one")

		// Another copy with the same files is no reason to stop.
		useOwn := w.copyOfSite()
		w.site.Hosts[0].Earlier = map[string][]string{}
		w.succeeds(Config{})
		useOwn()
		w.deploys("secrets/x", "two")
	})
}

func TestFailedRunsAreNotTakenForAnotherCopy(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		w.deploys("secrets/x", "one", "two", "one")
		for step := 3; step <= 6; step++ {
			for _, next := range []string{"one", "two", ""} {
				w.spread("secrets/x", "two")
				w.killAt = step
				w.fails(Config{})
				w.killAt = 0
				w.deploys("secrets/x", next, "one")
			}
		}

		// What was undone has replaced nothing, so a fresh checkout may bring it again.
		checkOut := w.copyOfSite()
		w.spread("secrets/x", "three")
		w.spread("refused", "new")
		w.fails(Config{}, "putting back")
		checkOut()
		w.deploys("secrets/x", "three")
	})
}

func TestFreshCheckoutsDeployNewVersions(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		w.deploys("users.toml", onlyBob)
		checkOut := w.copyOfSite()
		for i := range 4 {
			checkOut()
			if i%2 == 0 {
				w.site.Hosts[0].Earlier = map[string][]string{}
			}
			w.spread("secrets/x", fmt.Sprint(i))
			w.succeeds(Config{})
		}
	})
}

func TestThePastKeepsTheLatestVersions(t *testing.T) {
	var p past
	for i := range 2 * maxReplaced {
		p = p.after(fmt.Sprint(i+1), []string{fmt.Sprint(i)}, []string{"of a stale checkout"})
	}
	if len(p.Replaced) != maxReplaced || p.Replaced[0] != fmt.Sprint(maxReplaced) {
		t.Errorf("the past is %+v", p)
	}
}

func TestAnEditOfAnOlderCopyIsWarnedOf(t *testing.T) {
	const edited = bobAndEve + "[users.new]\n"
	for _, c := range []struct{ file, newer, edit, want string }{
		{"users.toml", onlyBob, edited, "they differ in users.eve, users.new\n"},
		{"users.toml", "", edited, "they differ in users.bob, users.eve, users.new\n"},
		{"users.toml", onlyBob, "", "they differ in users.bob\n"},
		{"secrets/x", "replaced", edited, "its changes"},
	} {
		inCluster(t, "a", func(w *world) {
			w.deploys(c.file, bobAndEve)
			useOlder := w.copyOfSite()
			w.deploys(c.file, c.newer)

			useOlder()
			w.spread(c.file, c.edit)
			w.succeeds(Config{AllowOutage: true}, "a: "+c.file+" is from another copy", c.want)
		})
	}
}

func TestRemovingAFileThatAnotherCopyHasPutBackIsWarnedOf(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		w.deploys("secrets/x", "one", "")
		useOlder := w.copyOfSite()
		w.deploys("secrets/x", "one")

		useOlder()
		w.succeeds(Config{}, "secrets/x is from another copy")
	})
}

func TestAHostLearnsItsPast(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		a := w.hosts["a"]
		w.deploys("admin-token", "leaked")
		useOlder := w.copyOfSite()
		w.deploys("admin-token", "newer")
		useNewer := w.copyOfSite()

		// This is the record of release 0.6.0. Only the dates tell the copies apart.
		a.write(recordFile, regexp.MustCompile(`"\.deployed-past/.*?}"\],`).ReplaceAllString(a.read(recordFile), ""))
		w.must(os.Chtimes(filepath.Join(a.dir, "admin-token"), time.Now(), time.Now()))
		useOlder()
		w.site.Hosts[0].Since = map[string]time.Time{"admin-token": time.Now().Add(-time.Hour)}
		w.fails(Config{}, undoes, "the earlier admin token is valid again")
		w.site.Hosts[0].Since["admin-token"] = time.Now().Add(time.Hour)
		w.succeeds(Config{DryRun: true}, "admin-token is from another copy")

		useNewer()
		w.succeeds(Config{}, "up to date")
		useOlder()
		w.fails(Config{}, undoes)
	})
}

func TestAHostKeepsThePastForAnEarlierRelease(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		useOldest := w.copyOfSite()
		w.deploys("admin-token", "second")
		useOlder := w.copyOfSite()

		s := &session{Machine: w.hosts["a"].machine()}
		third := &change{
			Wanted: map[string]string{"admin-token": setup.Digest([]byte("third"))},
			Before: map[string]string{"admin-token": setup.Digest([]byte("second"))},
			Write:  map[string][]byte{"admin-token": []byte("third")},
		}
		for _, op := range []string{opLook, opPropose, opReload, opFinish} {
			site := setup.Digest(w.site.Authority.RawSubjectPublicKeyInfo)
			if r := s.answer(w.t.Context(), request{Op: op, Site: site, Change: third}); r.Error != "" {
				t.Fatal(r.Error)
			}
		}
		s.close()

		for _, use := range []func(){useOldest, useOlder} {
			use()
			w.fails(Config{}, "admin-token goes back")
		}
	})
}

func TestAnyCopyMayRenewACertificate(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		issue := func(key *ecdsa.PrivateKey, names ...string) string {
			template := &x509.Certificate{DNSNames: names}
			der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
			w.must(err)
			return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		}
		key, _ := addressbook.NewKey()
		otherKey, _ := addressbook.NewKey()

		w.deploys(tlsFile, issue(key, "a"))
		checkOut := w.copyOfSite()
		w.deploys(tlsFile, issue(key, "a"))
		checkOut()
		w.succeeds(Config{})

		for _, changed := range []string{issue(key, "a", "shared"), issue(otherKey, "a")} {
			w.spread(tlsFile, changed)
			w.succeeds(Config{})
			checkOut()
			w.fails(Config{}, "tls.pem goes back")
		}
	})
}
