package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// writeProgram writes a program that links a licensed module, and on Windows an unlicensed one too.
func writeProgram(t *testing.T) (dir string) {
	t.Helper()
	tree := fstest.MapFS{}
	for name, text := range map[string]string{
		"go.mod": `module program
			go 1.27
			require lib.test v1.2.3
			require bare.test v1.0.0
			replace lib.test => ./lib
			replace bare.test => ./bare`,
		"main.go": `package main
			import _ "embed"
			import _ "lib.test/outer/inner"
			//go:embed fonts/font
			var font string`,
		"main_windows.go":    `package main; import _ "bare.test"`,
		"LICENSE":            "unwanted: the program's own terms",
		"fonts/font":         "unwanted: an asset",
		"fonts/font.LICENSE": "terms of the font",

		"lib/go.mod":                "module lib.test",
		"lib/LICENSE.txt":           "terms of the module",
		"lib/NOTICE":                "notice of the module",
		"lib/outer/COPYING":         "terms of the parent",
		"lib/outer/inner/licence":   "terms of the package",
		"lib/outer/inner/notice.go": "package inner // unwanted: source code",
		"lib/unused/LICENSE":        "unwanted: not linked",

		"bare/go.mod":     "module bare.test",
		"bare/license.go": "package bare",
		"bare/NOTICE":     "unwanted: only for Windows",
	} {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}

	dir = t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestReportHasExactlyWhatIsLinked(t *testing.T) {
	dir := writeProgram(t)
	text, err := report(dir, "linux/amd64")
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		"lib.test@v1.2.3: LICENSE.txt", "terms of the module", "notice of the module",
		"terms of the parent", "terms of the package", "terms of the font", "The Go Authors",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the report lacks %q", want)
		}
	}
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "unwanted") || strings.Contains(line, dir) {
			t.Errorf("the report has %q", line)
		}
	}
}

func TestModuleWithoutLicenseIsRefused(t *testing.T) {
	_, err := report(writeProgram(t), "windows/amd64")
	if err == nil || !strings.Contains(err.Error(), "bare.test@v1.0.0: no LICENSE") {
		t.Errorf("got %v, want an error that names the module", err)
	}
}

func TestFoxMQLinksOnlyLicensedModules(t *testing.T) {
	for _, target := range []string{"linux/amd64", "darwin/arm64", "windows/amd64"} {
		if _, err := report("../../cmd/foxmq", target); err != nil {
			t.Errorf("%s: %v", target, err)
		}
	}
}
