package embed

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestAPI compares the exported API with testdata/api.txt. The flag -update adds new lines. It
// never removes one, since that would break programs.
func TestAPI(t *testing.T) {
	const path = "../../testdata/api.txt"
	known, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	now := exported(t)
	for line := range strings.Lines(string(known)) {
		if line = strings.TrimSpace(line); !slices.Contains(now, line) {
			t.Errorf("this breaks programs that use it:\n\t%s", line)
		}
	}
	text := strings.Join(now, "\n") + "\n"
	switch {
	case t.Failed() || text == string(known):
	case *update:
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("the API has grown: go test ./test/embed -run TestAPI -update")
	}
}

// exported returns a line for each exported name, with its type.
func exported(t *testing.T) (lines []string) {
	t.Helper()
	files := token.NewFileSet()
	show := func(node any) string {
		var b strings.Builder
		// An empty file set hides the line breaks of the source, which are no part of the API.
		if err := printer.Fprint(&b, token.NewFileSet(), node); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(b.String()), " ")
	}
	paths, err := filepath.Glob("../../*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.FileExports(file)
		for _, decl := range file.Decls {
			lines = append(lines, declared(decl, show)...)
		}
	}
	slices.Sort(lines)
	return lines
}

func declared(decl ast.Decl, show func(any) string) (lines []string) {
	switch d := decl.(type) {
	case *ast.FuncDecl:
		if d.Recv != nil && !ast.IsExported(strings.TrimLeft(show(d.Recv.List[0].Type), "*")) {
			return nil
		}
		d.Body = nil
		return []string{show(d)}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			lines = append(lines, specLines(d.Tok, spec, show)...)
		}
	}
	return lines
}

func specLines(kind token.Token, spec ast.Spec, show func(any) string) (lines []string) {
	switch s := spec.(type) {
	case *ast.ValueSpec:
		for _, name := range s.Names {
			lines = append(lines, fmt.Sprint(kind, " ", name))
		}
	case *ast.TypeSpec:
		fields, ok := s.Type.(*ast.StructType)
		if !ok {
			return []string{"type " + show(s)}
		}
		lines = append(lines, "type "+s.Name.Name+" struct")
		for _, f := range fields.Fields.List {
			if len(f.Names) == 0 {
				lines = append(lines, fmt.Sprintf("type %s struct: %s", s.Name, show(f.Type)))
			}
			for _, name := range f.Names {
				lines = append(lines, fmt.Sprintf("type %s struct: %s %s", s.Name, name, show(f.Type)))
			}
		}
	}
	return lines
}
