package main

import (
	"slices"
	"strings"
)

// step is one call of go test.
type step struct {
	title    string
	flags    []string
	packages []string
}

var suites = map[string]func([]testPackage) []step{
	"quick":  quickSuite,
	"system": systemSuite,
	"race":   raceSuite,
	"long":   longSuite,
}

// slowest are the packages that start first, so that none of them runs alone at the end. Those that
// mostly wait alternate with those that mostly compute.
var slowest = []string{
	"./test/chaos", "./test/lives", "./test/clients", "./test/bridges", "./test/traitor", "./test/e2e",
	"./test/upgrade", "./test/interop", "./test/pages", "./test/compare", "./test/embed", "./internal/node",
	"./test/docs", "./cmd/foxmq", "./client", ".", "./test/conformance", "./internal/broker", "./internal/gossip",
	"./internal/replica", "./test/sim",
}

// isQuick reports whether the quick suite runs all short tests of the package. The other folders of
// test/ take long, or need programs besides Go.
func (p testPackage) isQuick() bool {
	return !p.in("./test") ||
		p.in("./test/conformance", "./test/docs", "./test/embed", "./test/layers", "./test/sim", "./test/suites")
}

// hasMutations reports whether the package tests that planted bugs in consensus are found.
func (p testPackage) hasMutations() bool {
	return p.in("./internal/consensus", "./test/sim")
}

func quickSuite(all []testPackage) []step {
	return []step{
		{"the short tests", []string{"-short", "-p=4"}, paths(all, testPackage.isQuick)},
		{
			"a few lives, and one cluster of real processes",
			[]string{"-short", runFlag("TestLives", "TestFourNodesRecordOneOrder")},
			[]string{"./test/lives", "./test/e2e"},
		},
	}
}

// systemSuite has what the quick suite leaves out. It runs three packages at a time: clusters of
// real processes often wait, but more of them would starve each other. The timeout is for test/lives,
// which only computes. Beside the many processes of the others, it gets less than half a core.
func systemSuite(all []testPackage) []step {
	outer := func(p testPackage) bool { return !p.isQuick() && !p.in("./test/outside") }
	inner := func(p testPackage) bool { return p.isQuick() && !p.hasMutations() }

	return []step{
		{"the suites of test/", []string{"-p=3", "-timeout=1h"}, paths(all, outer)},
		deepStep("the tests that -short skips or shortens", all, inner),
		deepStep("the same for consensus, with planted bugs", all, testPackage.hasMutations, "-tags=mutations"),
	}
}

// deepStep runs only the deep tests of the chosen packages.
func deepStep(title string, all []testPackage, chosen func(testPackage) bool, flags ...string) step {
	hasDeep := func(p testPackage) bool { return chosen(p) && len(p.deep) > 0 }

	var tests []string
	for _, p := range all {
		if hasDeep(p) {
			tests = append(tests, p.deep...)
		}
	}
	return step{title, append(flags, "-p=3", "-timeout=20m", runFlag(tests...)), paths(all, hasDeep)}
}

// raceSuite has the concurrent packages. Of test/, it takes those that run connectors, whole
// servers or the simulator in their own process.
func raceSuite(all []testPackage) []step {
	chosen := func(p testPackage) bool {
		return !p.in("./test") || p.in("./test/connectors", "./test/embed", "./test/sim")
	}
	virtualTime := func(p testPackage) bool { return chosen(p) && p.virtual }
	realTime := func(p testPackage) bool { return chosen(p) && p.concurrent && !p.virtual }
	flags := []string{"-race", "-short", "-p=3", "-timeout=45m"}

	// On several processors, two timers in virtual time can fire at once, which crashes the detector
	// (https://github.com/golang/go/issues/78156). It also finds races on one processor, since it
	// looks for missing synchronization and not for accesses at the same moment.
	return []step{
		{"packages in virtual time", append([]string{"-cpu=1"}, flags...), paths(all, virtualTime)},
		{"other concurrent packages", flags, paths(all, realTime)},
	}
}

func longSuite(all []testPackage) []step {
	every := func(testPackage) bool { return true }
	flags := []string{"-timeout=4h", "-tags=mutations"}

	return []step{
		{"all tests", flags, paths(all, every)},
		{
			"lives without followers",
			append([]string{"-short", runFlag("TestLives")}, flags...),
			[]string{"./test/lives"},
		},
	}
}

// paths returns the paths of the chosen packages, the slowest first.
func paths(all []testPackage, chosen func(testPackage) bool) (list []string) {
	for _, p := range all {
		if chosen(p) {
			list = append(list, p.path)
		}
	}

	rank := func(path string) int {
		if i := slices.Index(slowest, path); i >= 0 {
			return i
		}
		return len(slowest)
	}
	slices.SortStableFunc(list, func(a, b string) int { return rank(a) - rank(b) })
	return list
}

func runFlag(tests ...string) string { return "-run=^(" + strings.Join(tests, "|") + ")$" }
