//go:build linux

package deploy

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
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

const four = "a b c d"

func TestTheFirstStartGivesEachHostItsOwnFiles(t *testing.T) {
	inWorld(t, "a b c d f", func(w *world) {
		const odd = "secrets/-a b; $(touch x) 'q'"
		w.spread(odd, "text")
		empty := w.snapshot()
		w.succeeds(Config{DryRun: true}, "address-book.toml, key_1.pem; start")
		if w.did(""); w.snapshot() != empty {
			t.Errorf("a dry run has left:\n%s", w.snapshot())
		}

		w.succeeds(Config{}, "a, b, c, d: starting", "f: ready")
		w.hosts["b"].has("key_1.pem", "key of b")
		w.hosts["f"].has(odd, "text")
		if info, err := os.Stat(filepath.Join(w.hosts["a"].dir, "admin-token")); err != nil || info.Mode() != 0o600 {
			t.Errorf("the token: %v, %v", info, err)
		}
		for name, sent := range w.sent {
			has := strings.Contains(sent, base64.StdEncoding.EncodeToString([]byte("secret of a")))
			if has != (name == "a") {
				t.Errorf("%s was sent the token of a: %v", name, has)
			}
		}

		w.succeeds(Config{}, "a: up to date")
		w.did("")
	})
}

func TestOnlySettingsAndSomeRemovalsRestart(t *testing.T) {
	inCluster(t, "a b c d f", func(w *world) {
		const restarts = "restart a, restart b, restart c, restart d, restart f"
		w.spread("tokens.toml", "# none\n")
		w.spread("foxmq.toml", "# a comment\na = 1\n[limits]\nsessions = 5\n")
		w.succeeds(Config{})
		w.did("reload a, reload b, reload c, reload d, reload f")

		slices.Reverse(w.site.Hosts)
		slices.Reverse(w.site.Hosts[1:]) // the follower comes first
		w.spread("foxmq.toml", "a = 2\n")
		w.succeeds(Config{}, "a: send foxmq.toml; restart for a")
		w.did(restarts)

		// Somebody else's files stay, and so do the node's.
		own := []string{"notes.txt", "history_1.toml", "data/0/log", "address-book.toml"}
		for _, name := range own {
			w.hosts["a"].write(name, "own")
		}
		w.spread("history_1.toml", "the site's")
		w.spread("tokens.toml", "")
		w.succeeds(Config{}, "a: remove tokens.toml; restart for tokens.toml")
		w.did(restarts)
		w.hosts["a"].has("tokens.toml", "")
		for _, name := range own {
			w.hosts["a"].has(name, "own")
		}
		if w.outage {
			t.Error("the restarts have cost the quorum")
		}
	})
}

func TestAChangedListenerRestartsAndItsCertificateReloads(t *testing.T) {
	inCluster(t, four, func(w *world) {
		const table = "a = 1\n[[listener]]\nname = 'web'\ntls-cert-file = ['$CONFIG_DIR/certs/web.pem']\n"
		w.spread("foxmq.toml", table+"address = ':443'\n")
		w.spread("certs/web.pem", "first")
		w.succeeds(Config{}, "a: send certs/web.pem, foxmq.toml; restart for listener")
		if info, err := os.Stat(filepath.Join(w.hosts["a"].dir, "certs/web.pem")); err != nil || info.Mode() != 0o600 {
			t.Errorf("the key: %v, %v", info, err)
		}

		w.spread("certs/web.pem", "renewed")
		w.succeeds(Config{})
		w.did("reload a, reload b, reload c, reload d")

		w.spread("foxmq.toml", table+"address = ':8443'\n")
		w.succeeds(Config{})
		w.did("restart a, restart b, restart c, restart d")
	})
}

func TestARefusedPlanChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(w *world)
		want    string
		wayOut  *Config
	}{
		"the check fails on the last host": {
			func(w *world) { w.site.Hosts[3].Files["foxmq.toml"] = []byte(failsCheck) }, "/d/foxmq.toml is wrong", nil,
		},
		"a file was edited": {
			func(w *world) { w.hosts["d"].write("admin-token", "mine") },
			"--overwrite d", &Config{Overwrite: []string{"D"}},
		},
		"a file is a link": {
			func(w *world) {
				w.spread("linked", "new")
				w.must(os.Symlink("../a/admin-token", filepath.Join(w.hosts["d"].dir, "linked")))
			}, "linked is a link", nil,
		},
		"a directory leads out": {
			func(w *world) {
				w.spread("secrets/x", "new")
				w.must(os.Symlink("../a", filepath.Join(w.hosts["d"].dir, "secrets")))
			}, "escapes", nil,
		},
		"a member is down": {
			func(w *world) { w.hosts["d"].unreachable, w.hosts["d"].running = true, false },
			"--allow-outage; to deploy only what needs no restart", nil,
		},
		"a member runs, and is not ready": {
			func(w *world) {
				w.site.Hosts[3].Files["foxmq.toml"] = []byte("a = 1\n" + neverReady)
				w.hosts["d"].write("foxmq.toml", "a = 1\n"+neverReady)
				w.hosts["d"].settings += neverReady
			}, "--allow-outage", nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, four, func(w *world) {
				w.spread("foxmq.toml", "a = 2\n")
				c.prepare(w)
				before := w.snapshot()
				w.fails(Config{}, c.want)
				if w.did(""); w.snapshot() != before {
					t.Errorf("the files have changed:\n%s", w.snapshot())
				}
				if c.wayOut != nil {
					w.succeeds(*c.wayOut)
					w.hosts["d"].has("admin-token", "secret of d")
				}
			})
		})
	}
}

func TestSmallClustersRestartOnlyWithTheFlag(t *testing.T) {
	for _, names := range []string{"a", "a b c"} {
		inCluster(t, names, func(w *world) {
			w.spread("foxmq.toml", "a = 2\n")
			w.fails(Config{}, "--allow-outage")
			w.did("")
			w.succeeds(Config{AllowOutage: true})
		})
	}
}

func TestMembersThatAreAway(t *testing.T) {
	inCluster(t, four, func(w *world) {
		// Only its sshd is down, so the others can do without each other.
		d := w.hosts["d"]
		d.unreachable = true
		w.spread("foxmq.toml", "a = 2\n")
		w.fails(Config{}, "d was left out: no route")
		w.did("restart a, restart b, restart c")

		d.running = false
		w.spread("permissions.toml", "default = 'deny'\n")
		w.fails(Config{}, "d was left out")
		w.did("reload a, reload b, reload c")

		d.unreachable = false
		w.spread("foxmq.toml", "a = 3\n")
		w.succeeds(Config{})
		w.did("restart d, restart a, restart b, restart c")

		w.spread("foxmq.toml", "a = 4\n")
		w.succeeds(Config{Only: []string{"c"}})
		w.did("restart c")
		w.fails(Config{Only: []string{"-oProxyCommand=x"}}, "has no host")
		if w.outage {
			t.Error("the restarts have cost the quorum")
		}
	})
}

func TestAClusterWithoutAQuorumCanBeMended(t *testing.T) {
	inCluster(t, four, func(w *world) {
		for _, h := range w.hosts {
			h.settings += neverReady
		}
		w.succeeds(Config{})
		w.did("restart a, restart b, restart c, restart d")
	})
}

func TestANodeThatDoesNotComeBackGetsItsEarlierFiles(t *testing.T) {
	for _, fault := range []string{failsStart, neverReady} {
		inCluster(t, four, func(w *world) {
			const tokens = "[ci]\nsha256 = 'hidden'\n[kept]\nrole = 'viewer'\n"
			w.spread("tokens.toml", tokens)
			w.spread("users.toml", "[users.eve]\nhash = 'hidden'\n[users.kept]\nhash = 'x'\n")
			w.spread("permissions.toml", "[permissions.bob]\ntopic = [{filter = 'door/#'}]\n")
			w.succeeds(Config{})

			w.spread("tokens.toml", "[kept]\nrole = 'viewer'\n")
			w.spread("users.toml", "[users.kept]\nhash = 'x'\n")
			w.spread("permissions.toml", "")
			w.spread("admin-token", "another")
			w.spread("added", "new")
			w.spread("foxmq.toml", fault)
			said := w.fails(Config{}, "stopped at a", "a: ready with its earlier files",
				`token "ci"`, `user "eve"`, "permissions.bob", "door/#", "earlier admin token")
			if regexp.MustCompile("hidden|kept|secret of").MatchString(said) {
				t.Errorf("it says too much:\n%s", said)
			}

			w.did("restart a, restart a")
			for _, h := range w.hosts {
				h.has("tokens.toml", tokens)
				h.has("foxmq.toml", "a = 1\n")
				h.has("added", "")
			}
			w.spread("foxmq.toml", "a = 2\n")
			w.succeeds(Config{})
		})
	}
}

func TestTheNextRunCompletesOneThatWasKilled(t *testing.T) {
	inCluster(t, four, func(w *world) {
		const planning = 8 // steps that change nothing
		for step := planning + 1; step <= planning+8; step++ {
			good := fmt.Sprintf("a = %d\n", step)
			w.spread("foxmq.toml", good)
			w.killAt = step
			w.fails(Config{})
			w.killAt = 0
			w.succeeds(Config{})

			// The way back must lead past the files of the killed run.
			w.spread("foxmq.toml", failsStart)
			w.killAt = step
			w.fails(Config{})
			w.killAt = 0
			w.fails(Config{}, "putting back foxmq.toml")
			for _, h := range w.hosts {
				if h.has("foxmq.toml", good); h.settings != good || w.outage {
					t.Fatalf("step %d: %s runs with %q; outage: %v", step, h.name, h.settings, w.outage)
				}
			}
		}
	})
}

func TestTheWayBackEndsAtFilesThatHaveWorked(t *testing.T) {
	inWorld(t, four, func(w *world) {
		// The others start, and the run ends before it has seen them work.
		w.site.Hosts[3].Files["foxmq.toml"] = []byte(failsStart)
		w.fails(Config{}, "stopped at d")
		time.Sleep(time.Hour)

		w.spread("foxmq.toml", failsStart)
		w.fails(Config{Only: []string{"a"}, AllowOutage: true}, "a: ready with its earlier files")
		w.spread("foxmq.toml", "a = 1\n")
		w.spread("users.toml", "[users.eve]\n")
		w.succeeds(Config{})

		// A killed run has removed a user, whom a later failure must not bring back.
		w.spread("users.toml", "# none\n")
		w.killAt = 5
		w.fails(Config{Only: []string{"a"}})
		w.killAt = 0
		w.spread("foxmq.toml", failsStart)
		w.fails(Config{}, "stopped at a", "not deployed to: b, c, d")
		w.hosts["a"].has("users.toml", "# none\n")
	})
}

func TestABrokenHostHoldsUpNoRevocation(t *testing.T) {
	inCluster(t, "a b c d f", func(w *world) {
		d := w.hosts["d"]
		d.running = false
		w.site.Hosts[3].Files["foxmq.toml"] = []byte(failsStart)
		w.spread("users.toml", "# none\n")
		w.fails(Config{}, "stopped at d", "these keep the new files: a, b, c, f")
		w.did("reload a, reload b, reload c, restart d, restart d, reload f")

		d.noService = true
		w.spread("users.toml", "# still none\n")
		w.fails(Config{}, "d was left out: no such unit")
		w.did("reload a, reload b, reload c, reload f")
	})
}

func TestAHostThatCannotWriteNeedsNoWayBack(t *testing.T) {
	inCluster(t, four, func(w *world) {
		w.spread("users.toml", "# one\n")
		w.spread("more/file", "one")
		w.succeeds(Config{})
		w.spread("users.toml", "# two\n")
		w.spread("more/file", "two")

		// At first the record cannot be written, and then only a file.
		a := w.hosts["a"]
		for _, obstacle := range []string{temporaryFile, "more/" + temporaryFile} {
			a.afterCheck = func() { a.write(obstacle+"/in the way", "") }
			if said := w.fails(Config{}, "stopped at a"); strings.Contains(said, "going back has failed") {
				t.Error(said)
			}
			a.has("users.toml", "# one\n")
			w.must(os.RemoveAll(filepath.Join(a.dir, obstacle)))
		}

		a.afterCheck = nil
		w.succeeds(Config{})
		a.has("more/file", "two")
	})
}

func TestTheWayBackFromAReloadCostsNoQuorum(t *testing.T) {
	inCluster(t, "a b c", func(w *world) {
		w.spread("tokens.toml", "# none\n")
		w.spread("refused", "new")
		w.fails(Config{}, "a: putting back refused, tokens.toml")
		w.did("reload a, reload a")
	})
}

func TestAMemberThatDoesNotAnswerIsNotTheWholeCluster(t *testing.T) {
	inCluster(t, four, func(w *world) {
		w.hosts["a"].frozen = true
		w.spread("foxmq.toml", "a = 2\n")
		w.fails(Config{Only: []string{"a"}}, "3 of 4", "name no hosts")
		w.succeeds(Config{})
		w.did("restart a, restart b, restart c, restart d")
	})
}

func TestNodesThatHaveStartedSinceThePlanRestartSingly(t *testing.T) {
	inCluster(t, four, func(w *world) {
		for _, h := range w.hosts {
			h.running = false
			h.startsUnasked = true
		}
		w.spread("foxmq.toml", "a = 2\n")
		w.succeeds(Config{}, "a: send foxmq.toml; start", "a: restarting")
		if w.outage {
			t.Error("the restarts have cost the quorum")
		}
	})
}

func TestAKilledRunStillOwesItsRestart(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		w.spread("users.toml", "# none\n")
		w.succeeds(Config{})

		w.spread("users.toml", "")
		w.killAt = 4 // before the service is told
		w.fails(Config{AllowOutage: true})
		w.hosts["a"].has("users.toml", "")
		w.killAt = 0
		w.succeeds(Config{AllowOutage: true})
		w.did("restart a")
	})
}

func TestAFileThatTheSiteCannotReadStaysOnTheHost(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		w.spread("permissions.toml", "default = 'deny'\n")
		w.succeeds(Config{})

		w.spread("permissions.toml", "")
		w.site.Hosts[0].Unsent = []string{"permissions.toml"}
		w.succeeds(Config{}, "a: up to date")
		w.hosts["a"].has("permissions.toml", "default = 'deny'\n")
	})
}

func TestCopiesByHandAreNoEdits(t *testing.T) {
	inCluster(t, four, func(w *world) {
		w.must(os.Remove(filepath.Join(w.hosts["a"].dir, recordFile)))
		w.hosts["b"].write("foxmq.toml", "a = 2\n")
		w.hosts["c"].write("foxmq.toml", "a = 3\n") // it has the newest file, and was not restarted
		for _, d := range w.site.Hosts {
			d.Earlier["foxmq.toml"] = []string{setup.Digest([]byte("a = 1\n")), setup.Digest([]byte("a = 2\n"))}
		}

		w.spread("foxmq.toml", "a = 3\n")
		w.succeeds(Config{})
		w.did("restart a, restart b, restart c, restart d")
	})
}

func TestTheCheckSeesNewFilesUnderTheirFullNames(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		w.spread("foxmq.toml", fmt.Sprintf("some-file = %q\n", filepath.Join(w.hosts["a"].dir, "new.crt")))
		w.fails(Config{AllowOutage: true}, "/a/new.crt")
		w.spread("new.crt", "new")
		w.succeeds(Config{AllowOutage: true})
	})
}

func TestOnlyADroppedFileThatStaysIsNamed(t *testing.T) {
	inCluster(t, four, func(w *world) {
		w.site.Hosts[0].Files["old"] = []byte("delivered")
		w.succeeds(Config{})

		w.hosts["b"].write("old", "copied")
		w.spread("old", "")
		for _, d := range w.site.Hosts {
			d.Dropped = []string{"old"}
		}
		said := w.succeeds(Config{Only: []string{"a", "b", "c"}}, "a: remove old", "b: old has left", "d: old has left")
		if strings.Count(said, "has left") != 2 {
			t.Error(said)
		}
	})
}

func TestAKeyIsUsedOnceItsMemberHasRun(t *testing.T) {
	inWorld(t, four, func(w *world) {
		w.site.Hosts[3].Files["foxmq.toml"] = []byte(failsStart)
		w.hosts["d"].write(setup.HistoryFile("another"), "")
		w.fails(Config{}, "stopped at d")
		for _, d := range w.site.Hosts {
			if d.Keys.Used != (d.Name != "d") {
				t.Errorf("the key of %s is used: %v", d.Name, d.Keys.Used)
			}
		}
	})
}

func TestKeysAreSentAgainOnlyWhenAsked(t *testing.T) {
	inCluster(t, four, func(w *world) {
		d := w.hosts["d"]
		asked := Config{SendKey: []string{"d"}}
		d.running = false
		w.must(os.RemoveAll(d.dir))
		w.must(os.Mkdir(d.dir, 0o700))
		w.fails(Config{}, "d was left out", "--send-key d")
		d.has("key_3.pem", "")
		w.succeeds(asked)
		d.has("key_3.pem", "key of d")

		book, keys, err := addressbook.Generate([]string{"d:1"})
		w.must(err)
		k := setup.Keys{KeyFile: "key_new.pem", Key: []byte("new"), Joining: true, Replace: true}
		k.Fingerprint = addressbook.Fingerprint(&keys[0].PublicKey)
		k.Book, err = book.Text()
		w.must(err)
		w.site.Hosts[3].Keys = k

		// Until the change is approved, it keeps its book, and gets all else.
		current := d.read("address-book.toml")
		w.spread("users.toml", "# none\n")
		w.succeeds(Config{}, "keeps its key", "--send-key d")
		w.fails(asked, "no current address book")
		d.has("users.toml", "# none\n")
		d.has("address-book.toml", current)
		d.has("key_new.pem", "")

		d.running = false
		w.fails(Config{}, "--send-key d")
		w.succeeds(asked)
		d.has("address-book.toml", string(k.Book))
		d.has("key_new.pem", "new")
	})
}

func TestAnotherSiteTakesOverNothingUnasked(t *testing.T) {
	inCluster(t, "a f", func(w *world) {
		before := w.snapshot()
		a := w.site.Hosts[0]
		own := a.Keys
		w.site.Authority.RawSubjectPublicKeyInfo = []byte("another")
		for _, d := range w.site.Hosts {
			clear(d.Earlier)
		}
		w.spread("admin-token", "another")
		a.Keys.Fingerprint = "another"
		for _, a.Keys.Delivered = range []bool{false, true} {
			w.fails(Config{}, "a was left out", "f: edited on the host")
		}
		if w.snapshot() != before {
			t.Errorf("the files have changed:\n%s", w.snapshot())
		}

		// A site for an existing cluster has no settings, also if it has the same authority.
		w.site.Authority.RawSubjectPublicKeyInfo = []byte("the site's")
		a.Keys = own
		a.Existing = true
		delete(a.Files, "foxmq.toml")
		delete(a.Earlier, "foxmq.toml")
		w.succeeds(Config{})
		w.hosts["a"].has("foxmq.toml", "a = 1\n")
	})
}

func TestAnyCertificateOfTheSiteIsNoEdit(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		public, private, _ := ed25519.GenerateKey(nil)
		authority := &x509.Certificate{IsCA: true, BasicConstraintsValid: true}
		issued, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, authority, public, private)
		w.must(err)
		w.hosts["a"].write(tlsFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issued})))

		w.spread(tlsFile, "renewed")
		w.fails(Config{}, "edited on the host: tls.pem")
		w.site.Authority.PublicKeyAlgorithm = x509.Ed25519
		w.site.Authority.PublicKey = public
		w.succeeds(Config{})
	})
}

func TestTheLockEndsWithASilentRun(t *testing.T) {
	inCluster(t, "a", func(w *world) {
		ours, theirs := net.Pipe()
		go w.hosts["a"].machine().Serve(w.t.Context(), theirs, theirs)
		other, err := greet(w.t.Context(), ours)
		w.must(err)
		defer other.close()
		_, err = other.call(request{Op: opLook})
		w.must(err)
		w.fails(Config{}, "another foxmq deploy")

		other.stop() // as when its network has failed
		w.succeeds(Config{})
	})
}

func TestAGitIgnoreFileStaysOnItsHost(t *testing.T) {
	inCluster(t, four, func(w *world) {
		w.spread(".gitignore", "delivered by an earlier release")
		w.succeeds(Config{})

		w.hosts["a"].write(".gitignore", "made by the node")
		w.spread(".gitignore", "")
		w.succeeds(Config{})
		w.hosts["a"].has(".gitignore", "made by the node")
	})
}
