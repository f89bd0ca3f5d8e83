package foxmq

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/broker"
)

// TestEveryOptionIsUsed fails for a field of Options that is declared, and perhaps validated, but passed on to nothing.
func TestEveryOptionIsUsed(t *testing.T) {
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]bool{}
	for _, path := range append(paths, "cmd/foxmq/run.go") { // which uses LogFormat
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && (types.ExprString(s.X) == "o" || strings.HasSuffix(types.ExprString(s.X), ".options")) {
				used[s.Sel.Name] = true
			}
			f, ok := n.(*ast.FuncDecl)
			return !ok || f.Name.Name != "checkConsistency"
		})
	}
	for f := range reflect.TypeFor[Options]().Fields() {
		if !used[f.Name] {
			t.Errorf("nothing uses Options.%s", f.Name)
		}
	}
}

// TestSettingsReachTheirFields sets one setting at a time, and expects it in the field of the same name.
func TestSettingsReachTheirFields(t *testing.T) {
	found := 0
	for f := range reflect.TypeFor[Options]().Fields() {
		if f.Tag.Get("flag") == "" {
			continue
		}
		o, _ := load(t, source{args: []string{"--" + f.Tag.Get("flag") + "=" + another(f.Tag, f.Type)}}) // it may conflict with a default
		var b broker.Config
		o.configureBroker(&b)
		want := reflect.ValueOf(o).FieldByIndex(f.Index)
		for _, config := range []any{b, o.listenerConfig(nil), o.statusLimits()} {
			if got := reflect.ValueOf(config).FieldByName(f.Name); got.IsValid() {
				if found++; !reflect.DeepEqual(got.Interface(), want.Interface()) {
					t.Errorf("%T.%s is %v, want %v", config, f.Name, got, want)
				}
			}
		}
	}
	if found < 47 {
		t.Errorf("only %d fields have the name of a setting: check the renamed ones here", found)
	}
}
