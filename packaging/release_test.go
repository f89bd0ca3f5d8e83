package packaging

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

const (
	licenseDir = "/usr/share/licenses/foxmq" // in the packages and the image
	thirdParty = "THIRD-PARTY-LICENSES.txt"
)

// earlierPackages are the versions in the packages of the releases, built without a tag and with
// one. Release 0.1.0 had no packages.
var earlierPackages = []string{
	"0.0.0+899.0058777", "0.2.0",
	"0.0.0+1869.f535a69e", "0.3.0",
	"0.4.0+2265.09855c91d83e", "0.4.0",
	"0.5.0+2881.a220b1eb9843", "0.5.0",
	"0.6.0+3288.c55dd9eecd10", "0.6.0",
}

func TestRelease(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("left out: the packages are for Linux")
	}

	dist, number := t.TempDir(), releaseNumber(t)
	output(t, "make", "-C", "..", "release", "TARGETS=linux/"+runtime.GOARCH, "DIST="+dist)
	base := filepath.Join(dist, "foxmq-"+number+"-linux-"+runtime.GOARCH)

	t.Run("archive", func(t *testing.T) {
		output(t, "tar", "-xf", base+".tar.gz", "-C", dist)
		checkLicenses(t, base+"/foxmq", base)
		if line := output(t, base+"/foxmq", "version"); !strings.HasPrefix(line, "foxmq "+number) {
			t.Errorf("the program says %q, want release %s", line, number)
		}
	})

	t.Run("deb", func(t *testing.T) {
		root := t.TempDir()
		output(t, "dpkg-deb", "--extract", base+".deb", root)
		checkLicenses(t, root+"/usr/bin/foxmq", root+licenseDir)

		version := output(t, "dpkg-deb", "--field", base+".deb", "Version")
		checkUpgrades(t, version, func(earlier string) bool {
			return exec.Command("dpkg", "--compare-versions", version, "gt", earlier).Run() == nil
		})
	})

	t.Run("rpm", func(t *testing.T) {
		licenses := output(t, "rpm", "-qp", "--licensefiles", base+".rpm")
		if want := licenseDir + "/LICENSE\n" + licenseDir + "/" + thirdParty; licenses != want {
			t.Errorf("the licence files are %q, want %q", licenses, want)
		}

		version := output(t, "rpm", "-qp", "--queryformat", "%{EVR}", base+".rpm")
		checkUpgrades(t, version, func(earlier string) bool {
			return output(t, "rpm", "--eval", fmt.Sprintf("%%[v%q > v%q]", version, earlier+"-1")) == "1"
		})
	})
}

// checkUpgrades checks that a package has the release's number, and replaces all earlier packages.
func checkUpgrades(t *testing.T, version string, isNewerThan func(earlier string) bool) {
	t.Helper()
	if number := releaseNumber(t); !strings.HasPrefix(version, number) {
		t.Errorf("the package has version %s, want release %s", version, number)
	}
	for _, earlier := range earlierPackages {
		if !isNewerThan(earlier) {
			t.Errorf("%s is no upgrade from %s", version, earlier)
		}
	}
}

// checkLicenses checks that dir has the licences of FoxMQ, of Go, and of each module that the
// linker has recorded in the program.
func checkLicenses(t *testing.T, program, dir string) {
	t.Helper()
	if readText(t, filepath.Join(dir, "LICENSE")) != readText(t, "../LICENSE") {
		t.Error("LICENSE is not FoxMQ's licence")
	}

	info, err := buildinfo.ReadFile(program)
	must(t, err)
	linked := []string{"Go@" + info.GoVersion}
	for _, module := range info.Deps {
		linked = append(linked, module.Path+"@"+module.Version)
	}

	text := readText(t, filepath.Join(dir, thirdParty))
	for _, name := range linked {
		if !strings.Contains(text, "\n"+name+": ") {
			t.Errorf("%s lacks %s", thirdParty, name)
		}
	}
}

// releaseNumber returns the version of the source tree without its commit.
func releaseNumber(t *testing.T) string {
	t.Helper()
	number, _, _ := strings.Cut(output(t, "sh", "version.sh"), "+")
	return number
}

// output runs a program and returns what it prints. It skips the test if the program is missing.
func output(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	if cmd.Err != nil {
		t.Skipf("left out: %v", cmd.Err)
	}

	cmd.Stderr = &strings.Builder{}
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", cmd, err, out, cmd.Stderr)
	}
	return strings.TrimSpace(string(out))
}

func readText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	must(t, err)
	return string(text)
}
