package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// enterModule changes to a new module with these files.
func enterModule(t *testing.T, files map[string]string) {
	t.Helper()
	tree := fstest.MapFS{"go.mod": {Data: []byte("module " + module)}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(`package p; import "testing"; ` + text)}
	}

	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", tree); err != nil {
		t.Fatal(err)
	}
}

func TestSystemSuiteHasWhatTheQuickOneLeavesOut(t *testing.T) {
	enterModule(t, map[string]string{
		"a/a_test.go": `
			func TestPlain() { _ = command.Short }
			func TestDirect() { testing.Short() }
			func TestRandom() { rapid.Check() }
			func FuzzIndirect() { table[0]() }`,
		"a/helpers_test.go": `
			var table = []func(){cluster{}.start}
			func (cluster) start() { testing.Short() }`,
		"b/b_test.go":          `func TestMain() { testing.Short() }; func TestAfterMain() {}`,
		"c/c_test.go":          `func TestPlain() {}`,
		"test/sim/sim_test.go": `func TestPlain() {}; func TestBug() { _ = consensus.MutationsBuilt }`,
		"test/new/new_test.go": `func TestPlain() {}`,
	})
	all, err := loadPackages()
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, s := range append(quickSuite(all)[:1], systemSuite(all)...) {
		only := slices.DeleteFunc(s.flags, func(flag string) bool { return !strings.HasPrefix(flag, "-run") })
		got = append(got, strings.Join(append(s.packages, only...), " "))
	}
	want := []string{
		"./test/sim ./a ./b ./c",
		"./test/new",
		"./a ./b -run=^(FuzzIndirect|TestDirect|TestRandom|TestAfterMain)$",
		"./test/sim -run=^(TestBug)$",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the steps are %q, want %q", got, want)
	}
}

func TestRaceSuiteHasTheConcurrentPackages(t *testing.T) {
	enterModule(t, map[string]string{
		"locks/a.go":       `import "sync"; var mu sync.Mutex`,
		"locks/a_test.go":  `func TestPlain() {}`,
		"pure/a_test.go":   `import "sync"; var mu sync.Mutex`,
		"shared/a_test.go": `import "sync"; func TestShared() { new(sync.WaitGroup).Go(read) }`,
	})
	all, err := loadPackages()
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, s := range raceSuite(all) {
		got = append(got, s.packages...)
	}
	if want := []string{"./locks", "./shared"}; !slices.Equal(got, want) {
		t.Errorf("the packages are %q, want %q", got, want)
	}
}

func TestSupportCodeMayNotDependOnShort(t *testing.T) {
	enterModule(t, map[string]string{"kit/slow.go": `func Slow() bool { return testing.Short() }`})

	if _, err := loadPackages(); err == nil || !strings.Contains(err.Error(), "slow.go depends on -short") {
		t.Errorf("got %v, want an error that names the file", err)
	}
}

func TestAFailureHidesNoLaterStep(t *testing.T) {
	enterModule(t, map[string]string{
		"broken/a_test.go": `func TestBroken(t *testing.T) { missing() }`,
		"fails/a_test.go":  `func TestFails(t *testing.T) { t.Fail() }`,
		"passes/a_test.go": `func TestPasses(t *testing.T) {}`,
	})

	var out strings.Builder
	steps := []step{{packages: []string{"./broken", "./fails"}}, {packages: []string{"./passes"}}}
	if run(&out, steps, []string{"-count=1"}) {
		t.Error("the run has passed")
	}

	end := regexp.MustCompile(`(?s)\d  ./passes\n.*failed: ./fails TestFails\nfailed: ./broken \[build failed\]\n$`)
	if !end.MatchString(out.String()) {
		t.Errorf("got %q, want it to match %s", &out, end)
	}
}

func TestSummaryHasTheSlowestFirst(t *testing.T) {
	var out strings.Builder
	summarize(&out, "ok  \t"+module+"\t9.000s\n"+
		"ok  \t"+module+"/a\t(cached)\n"+
		"panic: test timed out\nFAIL\t"+module+"/b\t600.000s\n")

	want := "compiling\n  600.0  ./b\n    9.0  .\nfailed: ./b panic: test timed out\n"
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %q, want it to end with %q", &out, want)
	}
}
