package embed

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/config"
)

var update = flag.Bool("update", false,
	"write what is made from the code: testdata/api.txt and foxmq.d.example/foxmq.toml")

const exampleDir = "../../foxmq.d.example"

const exampleHead = "" +
	"# The settings of one node. Every key is a flag of foxmq run and a variable FOXMQ_<KEY>; the flag wins, then the\n" +
	"# variable, then this file. The values here are the defaults. The file is read at the start.\n"

// TestExampleSettings: the example of foxmq.toml is made from Options. To write it again: go test
// ./test/embed -run TestExampleSettings -update
func TestExampleSettings(t *testing.T) {
	want := exampleHead + exampleSettings(t)
	path := filepath.Join(exampleDir, config.SettingsFile)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is not what options.go says (%v): go test ./test/embed -run TestExampleSettings -update",
			path, err)
	}
}

// exampleSettings writes each setting with the comment that its field has, or that of the fields
// before it.
func exampleSettings(t *testing.T) string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "../../options.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	options := file.Scope.Lookup("Options").Decl.(*ast.TypeSpec).Type.(*ast.StructType)
	for _, f := range options.Fields.List {
		if f.Tag == nil {
			continue
		}
		if f.Doc != nil {
			text.WriteByte('\n')
			for line := range strings.Lines(f.Doc.Text()) {
				text.WriteString("# " + line)
			}
		}
		tag := reflect.StructTag(strings.Trim(f.Tag.Value, "`"))
		value, set := tag.Get("default"), ""
		if value == "" && fmt.Sprint(f.Type) == "bool" {
			value = "false"
		} else if value == "" && fmt.Sprint(f.Type) == "int" {
			value = "0"
		} else if value == "" {
			value, set = tag.Get("like"), "# "
		}
		if fmt.Sprint(f.Type) != "bool" && (fmt.Sprint(f.Type) != "int" || strings.HasSuffix(value, "B")) {
			value = `"` + value + `"`
		}
		fmt.Fprintf(&text, "%s%s = %s\n", set, tag.Get("flag"), value)
	}
	return text.String()
}

func TestExamplesHaveEveryKeyAndNoSecret(t *testing.T) {
	for name, keys := range map[string]string{
		config.AddressBookFile: "key addr",
		config.UsersFile:       "allow-anonymous-login silent-connect-errors password-hash",
		config.PermissionsFile: "topic filter allowed denied",
	} {
		text, err := os.ReadFile(filepath.Join(exampleDir, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range strings.Fields(keys) {
			if !strings.Contains(string(text), key+" = ") {
				t.Errorf("%s lacks %s", name, key)
			}
		}
		if strings.Contains(string(text), "PRIVATE KEY") || strings.Contains(string(text), "p=1$c") {
			t.Errorf("%s holds a secret", name)
		}
	}
}

// TestLimitsPage: docs/reference/limits.md gives each setting the default that it has.
func TestLimitsPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	defaults := map[string]string{}
	for f := range reflect.TypeFor[foxmq.Options]().Fields() {
		defaults["`--"+f.Tag.Get("flag")+"`"] = written(f)
	}
	rows := 0
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(line, " | ")
		if len(cells) < 4 || defaults[cells[1]] == "" {
			continue
		}
		rows++
		if !strings.HasPrefix(cells[2], defaults[cells[1]]) {
			t.Errorf("%s has the default %s, not %s", cells[1], defaults[cells[1]], cells[2])
		}
	}
	if rows < 15 {
		t.Errorf("only %d rows name a setting", rows)
	}
}

// written returns a setting's default as people write it: 65,536, 8.125 MiB, 7 d.
func written(f reflect.StructField) string {
	text := f.Tag.Get("default")
	for _, unit := range []string{"KiB", "MiB", "GiB", "m", "h", "s", "d"} {
		digits, is := strings.CutSuffix(text, unit)
		n, err := strconv.Atoi(digits)
		if !is || err != nil {
			continue
		}
		switch {
		case unit == "KiB" && n >= 1024:
			return strconv.FormatFloat(float64(n)/1024, 'f', -1, 64) + " MiB"
		case unit == "m":
			return strconv.Itoa(n) + " min"
		case unit == "h":
			return grouped(n*3600) + " s"
		}
		return grouped(n) + " " + unit
	}
	if n, err := strconv.Atoi(text); err == nil {
		return grouped(n)
	}
	if text == "" && f.Type.Kind() == reflect.Int {
		return "none"
	}
	return text
}

// grouped puts commas between thousands.
func grouped(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return grouped(n/1000) + fmt.Sprintf(",%03d", n%1000)
}
