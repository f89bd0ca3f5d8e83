//go:build linux

package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/util/hint"
)

func TestReadReleaseGoesByContent(t *testing.T) {
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}

	for content, want := range map[string]string{
		"!<arch>\ndebian-binary   ":        "deb",
		"\xed\xab\xee\xdb\x03":             "rpm",
		string(program):                    "program",
		string(program[:len(program)-100]): "lacks its end",
		"#!/bin/sh":                        "program",
		"\x1f\x8b\x08":                     "unpack it",
		"\xcf\xfa\xed\xfe":                 "macOS",
		"<html>":                           "neither",
		"":                                 "neither",
	} {
		path := filepath.Join(t.TempDir(), "file")
		os.WriteFile(path, []byte(content), 0o600)

		release, err := ReadRelease(path)
		if err == nil && string(release.kind) != want ||
			err != nil && !strings.Contains(err.Error()+hint.Of(err), want) {
			t.Errorf("%.20q: want %s, got %v", content, want, err)
		}
	}
}

func TestBootstrapMeansTheSameInAllLoginShells(t *testing.T) {
	if text := asRoot + bootstrapScript; strings.ContainsAny(text, "'!\\\n") {
		t.Error(text)
	}
}

// greetsAs returns a program that greets if it is called for a kind of release, and then awaits its input's end.
func greetsAs(kind releaseKind) string {
	return "#!/bin/sh\n" + `[ "$1 $2 $3/foxmq" = "` + UpgradeCommand + " " + string(kind) + ` $0" ] || exit 9` + "\n" +
		`printf '\n` + greeting + version + `\n'; cat >/dev/null` + "\n"
}

// bootstrap runs the script in a real shell, with scripts for some programs. It returns the error and hint.
func bootstrap(t *testing.T, release *Release, place string, scripts map[string]string) string {
	bin := t.TempDir()
	t.Setenv("PATH", bin+":/usr/bin:/bin")
	write := func(name, script string) { os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script), 0o700) }
	write("ssh", `for last; do :; done; printf 'a banner'; exec /bin/sh -c "$last"`)
	write("id", "echo 0")
	for name, script := range scripts {
		write(name, script)
	}

	stream, err := release.dial("", filepath.Join(place, "missing")+" "+place)(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := greet(t.Context(), stream)
	if err != nil {
		return err.Error() + "; " + hint.Of(err)
	}
	conn.close()
	return "greeted"
}

func TestBootstrapRunsTheNewProgramOrSaysWhyNot(t *testing.T) {
	good := greetsAs(kindProgram)
	for _, c := range []struct {
		kind    releaseKind
		data    string
		scripts map[string]string
		want    string
	}{
		{kindProgram, good + strings.Repeat("#", 1<<20), nil, "greeted"},
		{kindProgram, good, map[string]string{"id": "echo 1", "sudo": `shift; exec "$@"`}, "greeted"},
		{kindProgram, good, map[string]string{"id": "echo 1", "sudo": "echo 'sudo: no password' >&2"}, "needs root"},
		{kindProgram, good, map[string]string{"ssh": "echo 'Connection refused' >&2; exit 255"}, "Connection refused"},
		{kindProgram, good, map[string]string{"head": "echo other"}, "not arrived whole"},
		{kindProgram, good, map[string]string{"chmod": "true"}, "noexec"},
		{kindProgram, "\x7fELF\x00\x00", nil, "architecture"},
		{kindProgram, "#!/bin/sh\necho 'unknown command' >&2; exit 2", nil, "older than 0.7.0"},
		{kindDeb, "cut off", nil, "cannot take /usr/bin/foxmq out of the .deb"},
		{kindRPM, "cut off", nil, "cannot take /usr/bin/foxmq out of the .rpm"},
	} {
		place := t.TempDir()
		if got := bootstrap(t, &Release{c.kind, []byte(c.data)}, place, c.scripts); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestBootstrapUnpacksADeb(t *testing.T) {
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("needs dpkg-deb")
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"DEBIAN/control": "Package: foxmq\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n",
		"usr/bin/foxmq":  greetsAs(kindDeb),
	} {
		os.MkdirAll(filepath.Dir(filepath.Join(dir, "tree", name)), 0o755)
		os.WriteFile(filepath.Join(dir, "tree", name), []byte(text), 0o755)
	}
	build := exec.Command("dpkg-deb", "--nocheck", "-Zgzip", "-b", dir+"/tree", dir+"/file")
	if said, err := runProgram(build); err != nil {
		t.Fatal(said, err)
	}

	release, err := ReadRelease(dir + "/file")
	if err != nil {
		t.Fatal(err)
	}
	if got := bootstrap(t, release, t.TempDir(), nil); got != "greeted" {
		t.Error(got)
	}
}

func TestBootstrapRemovesAllButTheDirectoriesInUse(t *testing.T) {
	place := t.TempDir()
	for _, name := range []string{"foxmq-upgrade.killed", "foxmq-upgrade.in-use"} {
		os.Mkdir(filepath.Join(place, name), 0o700)
		os.WriteFile(filepath.Join(place, name, "foxmq"), nil, 0o700)
	}
	inUse, _ := os.Open(filepath.Join(place, "foxmq-upgrade.in-use"))
	defer inUse.Close()
	tryLock(inUse)

	// This program ends at once, so the script has ended when the error comes.
	bootstrap(t, &Release{kindProgram, []byte("#!/bin/sh\n")}, place, nil)
	if left, _ := os.ReadDir(place); len(left) != 1 || left[0].Name() != "foxmq-upgrade.in-use" {
		t.Errorf("left: %v", left)
	}
}
