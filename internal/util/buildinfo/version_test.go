package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestVersionHasTheReleaseAndAKnownCommit(t *testing.T) {
	const pseudo = "v0.0.0-20260102030405-0123456789ab"
	host := debug.Module{Path: "example.com/host", Version: "v0.0.0-20260102030405-ffffffffffff+dirty"}

	for name, c := range map[string]struct {
		version string
		replace *debug.Module
		suffix  string
	}{
		"without git":   {version: "(devel)"},
		"commit":        {version: pseudo, suffix: "+0123456789ab"},
		"edited commit": {version: pseudo + "+dirty", suffix: "+0123456789ab.dirty"},
		"tag":           {version: "v" + Release},
		"edited tag":    {version: "v" + Release + "+dirty", suffix: "+dirty"},
		"after a tag":   {version: "v0.3.1-0.20260102030405-0123456789ab", suffix: "+0123456789ab"},
		"replaced":      {version: pseudo, replace: &debug.Module{Path: "../foxmq", Version: "(devel)"}},
	} {
		foxmq := debug.Module{Path: module, Version: c.version, Replace: c.replace}
		want := Release + c.suffix

		if got := versionOf(&debug.BuildInfo{Main: foxmq}); got != want {
			t.Errorf("%s, as a program: got %s, want %s", name, got, want)
		}
		if got := versionOf(&debug.BuildInfo{Main: host, Deps: []*debug.Module{&foxmq}}); got != want {
			t.Errorf("%s, as a library: got %s, want %s", name, got, want)
		}
	}
}

func TestStampedVersionWins(t *testing.T) {
	Stamped = "v9.9.9"
	t.Cleanup(func() { Stamped = "" })

	if got := Version(); got != Stamped {
		t.Errorf("got %s, want %s", got, Stamped)
	}
}
