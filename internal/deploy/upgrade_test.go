//go:build linux

package deploy

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

const withFollower = "a b c d f"

func TestUpgradeGoesHostByHost(t *testing.T) {
	for _, isPackage := range []bool{true, false} {
		inFleet(t, withFollower, func(f *fleet) {
			f.isPackage = isPackage
			f.upgrades(newProgram, Config{DryRun: true}, "from v1 to v2", "nothing was changed")
			f.did("")
			f.serve(withFollower, oldProgram)

			f.upgrades(newProgram, Config{}, "some.backup", "d: ready", "v2: a, b, c, d, f", "waits for []")
			f.stopped("f a b c d")
			f.mentions(strings.Join(f.events, ", "), []string{"start a, drain b, stop b"})
			f.serve(withFollower, newProgram)

			f.upgrades(newProgram, Config{}, "a: up to date")
			f.did("")
			if f.outage || f.backups != 1 {
				t.Errorf("outage: %v; backups: %d", f.outage, f.backups)
			}
		})
	}
}

func TestUpgradeChangesNothingUnlessAllIsFit(t *testing.T) {
	for want, prepare := range map[string]func(f *fleet){
		"name them after the file: a b d":   func(f *fleet) { f.machines["c"].unfit = true },
		"c: no route to host":               func(f *fleet) { f.machines["c"].unreachable = true },
		"c: foxmq check of the new program": func(f *fleet) { f.machines["c"].refuses = "v2" },
		"backup from d: no checkpoint":      func(f *fleet) { f.noBackup = true },
		"c: it has no configuration": func(f *fleet) {
			c := f.machines["c"]
			c.running = false
			f.must(os.RemoveAll(c.dir))
			f.must(os.Mkdir(c.dir, 0o700))
		},
		"no member is ready for a backup": func(f *fleet) {
			f.machines["a"].running = false
			f.machines["b"].running = false
		},
	} {
		inFleet(t, four, func(f *fleet) {
			prepare(f)
			f.stops(newProgram, Config{}, want, "no host was changed")
			f.did("")
		})
	}
}

func TestUpgradeTransfersALargeBackup(t *testing.T) {
	inFleet(t, "a", func(f *fleet) {
		f.backup = bytes.Repeat([]byte("odd"), backupPart/2)
		f.upgrades(newProgram, Config{AllowOutage: true}, "saved the backup")
	})
}

func TestUpgradeOfFewMembersNeedsAnOutage(t *testing.T) {
	for _, names := range []string{"a", "a b c f"} {
		inFleet(t, names, func(f *fleet) {
			f.stops(newProgram, Config{}, "--allow-outage", "no host was changed")
			f.upgrades(newProgram, Config{AllowOutage: true})
			f.serve(names, newProgram)
			if drains := strings.Contains(strings.Join(f.events, " "), "drain"); drains == (names == "a") {
				t.Errorf("%s: %v", names, f.events)
			}
		})
	}
}

func TestUpgradeBeginsWithAMemberThatIsDown(t *testing.T) {
	inFleet(t, withFollower, func(f *fleet) {
		f.machines["c"].running = false
		f.stops(newProgram, Config{Only: []string{"a"}}, "would cost the quorum", "no host was changed")
		f.upgrades(newProgram, Config{})
		f.stopped("c f a b d")
		if f.outage {
			t.Error("the quorum was lost")
		}
	})
}

func TestUpgradeOfSomeHostsNamesWhomTheLevelAwaits(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		f.upgrades(newProgram, Config{Only: []string{"b", "d"}}, "waits for [0 2]")
		f.serve("a c", oldProgram)
		f.serve("b d", newProgram)
	})
}

func TestUpgradeWaitsUntilTheClusterCanSpareAMember(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		questions := 50
		f.hosts["b"].spare = func() (inspect.Spare, error) {
			f.stopped("a")
			if questions--; questions > 0 {
				return no(inspect.ObstacleFetching)
			}
			return inspect.Spare{Spare: true}, nil
		}
		f.upgrades(newProgram, Config{}, "b: waiting; others lack it")
	})
}

func TestUpgradeUndoesTheDrainIfAnotherMemberFails(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		time.AfterFunc(2*time.Second, func() { f.hosts["d"].Stop(f.t.Context()) })
		f.stops(newProgram, Config{}, "stopped at a: a restart would cost the quorum", "not changed: a, b, c, d")
		f.did("drain a, stop d")
		f.serve("a b c", oldProgram)
	})
}

func TestUpgradePutsTheOldProgramBack(t *testing.T) {
	for fault, want := range map[string]string{
		failsStart:   "does not start",
		neverReady:   "it is not ready",
		failsInstall: "its script has failed",
		crashesLater: "it has crashed",
	} {
		for _, names := range []string{four, "a b c"} {
			inFleet(t, names, func(f *fleet) {
				cfg := Config{AllowOutage: names != four}
				f.stops(newProgram+fault, cfg, want, "a: ready with its old program", "not changed: b, c")
				f.stopped("a a")
				f.serve(names, oldProgram)

				f.upgrades(newProgram, cfg)
				f.serve(names, newProgram)
				if f.outage && !cfg.AllowOutage {
					t.Errorf("%s: the quorum was lost", fault)
				}
			})
		}
	}
}

func TestGoingBackKeepsTheQuorum(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		// While a crashes once, d fails.
		time.AfterFunc(10*time.Second, func() { f.hosts["d"].Stop(f.t.Context()) })
		f.stops(newProgram+crashesLater, Config{}, "a keeps the new program", "it has crashed")
		f.stopped("a d")
		if f.outage {
			t.Error("the quorum was lost")
		}
	})
}

func TestAHostThatIsNotReadyGoesBackBeforeOneThatHasCrashed(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		a, b := f.machines["a"], f.machines["b"]
		time.AfterFunc(16*time.Second, func() { // b has just started
			f.mu.Lock()
			defer f.mu.Unlock()
			a.crashesAt = time.Now()
			b.frozen = true
		})

		f.stops(newProgram, Config{})
		f.stopped("a b b a")
		f.serve(four, oldProgram)
		if f.outage {
			t.Error("the quorum was lost")
		}
	})
}

func TestUpgradeWaitsForThePackageManager(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		f.machines["a"].busyUntil = time.Now().Add(90 * time.Second)
		f.stops(newProgram, Config{}, "stopped at a: its package manager is busy")
		f.did("")
		f.upgrades(newProgram, Config{}, "a: waiting; its package manager")
	})
}

func TestUpgradeInstallsAPackageWhoseProgramRunsAlready(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		f.isPackage = false
		f.upgrades(newProgram, Config{})
		f.isPackage = true
		f.upgrades(newProgram, Config{})
		f.serve(four, newProgram)
	})
}

func TestUpgradeNamesTheWayPastAHostThatWasNotReady(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		f.machines["c"].running = false
		f.stops(newProgram+neverReady, Config{}, "name only the others: a b d")
	})
}

func TestUpgradeKeepsTheNewProgramIfTheLevelDemandsIt(t *testing.T) {
	inFleet(t, "a", func(f *fleet) {
		a := f.machines["a"]
		a.refuses = "v1"
		cfg := Config{AllowOutage: true}
		f.stops(newProgram+failsStart, cfg, "a cannot go back", "the level is too high")
		if got := a.get("usr/foxmq"); got != newProgram+failsStart {
			t.Errorf("it has %q", got)
		}

		f.upgrades(newProgram, cfg, "no member is ready for a backup")
		f.serve("a", newProgram)
	})
}

// interrupt leaves a lone host as a run does that is killed just after the installation.
func (f *fleet) interrupt(program string) {
	a := f.machines["a"]
	a.put("new", program)
	l, _ := a.Layout()
	f.must(l.begin(false))
	f.must(a.InstallPackage(f.t.Context()))
	a.Restart(f.t.Context())
	time.Sleep(time.Minute)
}

func TestTheWayBackIsTheLastProgramThatWorked(t *testing.T) {
	for name, c := range map[string]struct {
		interrupted string
		since       func(a *fakeMachine)
		want        string
	}{
		"it never started": {newProgram + failsStart, func(*fakeMachine) {}, oldProgram},
		"it has crashed":   {newProgram + crashesLater, func(*fakeMachine) {}, oldProgram},
		"it works":         {newProgram, func(*fakeMachine) {}, newProgram},
		"the level has risen": {newProgram, func(a *fakeMachine) {
			a.refuses = "v1"
			a.frozen = true
		}, newProgram},
		"it was upgraded by hand": {newProgram + failsStart, func(a *fakeMachine) {
			a.put("usr/foxmq", "v3\n")
			a.put("usr/unit", "unit of v3\n")
		}, "v3\n"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, "a b c d", func(f *fleet) {
				f.interrupt(c.interrupted)
				c.since(f.machines["a"])
				f.stops("v4\n"+failsStart, Config{}, "a: ready with its old program")
				f.serve("a", c.want)
			})
		})
	}
}

func TestUpgradeRestartsANodeWhoseFileAloneIsNew(t *testing.T) {
	inFleet(t, four, func(f *fleet) {
		f.machines["a"].put("usr/foxmq", newProgram)
		f.upgrades(newProgram, Config{})
		f.serve(four, newProgram)
	})
}

func TestUpgradeCanBeKilledAtEveryStep(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 11
	}

	for _, c := range []struct{ names, killed string }{
		{four, newProgram},
		{four, newProgram + failsStart},
		{"a", newProgram + failsStart},
		{"a b f", newProgram},
	} {
		cfg := Config{AllowOutage: len(c.names) < len(four)}
		inFleet(t, c.names, func(f *fleet) {
			for step, reached := 1, true; reached; step += stride {
				f.reset()
				f.killAt = step
				f.upgrade(c.killed, cfg)
				reached = f.steps >= step

				f.killAt = 0
				f.upgrades(newProgram, cfg)
				f.serve(c.names, newProgram)
				if f.outage && !cfg.AllowOutage || f.backups == 0 {
					t.Errorf("%+v, step %d: outage: %v; backups: %d", c, step, f.outage, f.backups)
				}
			}
		})
	}
}

func TestWhoMayOnlyDeployCannotInstall(t *testing.T) {
	inFleet(t, "a", func(f *fleet) {
		s := &session{Machine: f.hosts["a"].machine()}
		defer s.close()
		s.answer(f.t.Context(), request{Op: opLook})

		answer := s.answer(f.t.Context(), request{Op: opUpgrade, Upgrade: &upgradeRequest{Step: stepFit}})
		if !strings.Contains(answer.Error, "unexpected request") || Packaged().Installer != nil {
			t.Errorf("got %+v", answer)
		}
	})
}

func TestLayoutRefusesAProgramThatTheServiceWouldNotRun(t *testing.T) {
	elsewhere := filepath.Join(t.TempDir(), "foxmq")
	for _, c := range []struct {
		kind          releaseKind
		program, want string
	}{
		{kindDeb, packagedProgram, packagedProgram},
		{kindRPM, elsewhere, ""},
		{kindProgram, elsewhere, elsewhere},
		{kindProgram, "/usr/bin/env", ""},
	} {
		i := &installer{systemd: &systemd{unit: &unit{program: c.program}}, kind: c.kind}
		if l, err := i.Layout(); (err != nil) != (c.want == "") || err == nil && l.Program != c.want {
			t.Errorf("%+v: got %s, %v", c, l.Program, err)
		}
	}
}
