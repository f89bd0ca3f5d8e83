package docs

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// budgets has the number of words that each part of the manual may have.
var budgets = map[string]int{
	"README":              900,
	"guides":              38_500,
	"written reference":   66_800,
	"generated reference": 48_000,
	"internals":           49_800,
}

// printedPages are named by released programs and packages, so they cannot move.
var printedPages = []string{
	"deploying", "queues", "troubleshooting", "users",
	"reference/containers", "reference/disconnects", "reference/import", "reference/limits", "reference/members",
	"reference/problems", "reference/topics", "reference/user-sources",
}

func TestPartsFitTheirBudgets(t *testing.T) {
	words := countWords(readManual(t))
	for _, part := range slices.Sorted(maps.Keys(budgets)) {
		t.Logf("%s: %d words", part, words[part])
		if words[part] > budgets[part] {
			t.Errorf("%s: %d words, but the budget is %d; find what is said twice", part, words[part], budgets[part])
		}
	}
}

func TestIndexReachesEveryPage(t *testing.T) {
	for _, page := range unreachedPages(readManual(t)) {
		t.Errorf("no links lead from docs/README.md to %s", page)
	}
}

func TestOnlyUpgradingNamesLevels(t *testing.T) {
	for _, mention := range numberedLevels(readManual(t)) {
		t.Errorf("%s: describe the newest level; older ones belong in upgrading.md or internals/disk.md", mention)
	}
}

func TestPrintedPagesExist(t *testing.T) {
	for _, page := range printedPages {
		checkLink(t, "a release", "docs/"+page+".md")
	}
}

func TestFaultsOfContentsAreFound(t *testing.T) {
	pages := map[string]string{
		"README.md":                     "[Lost](docs/users.md)",
		"docs/README.md":                "[a](upgrading.md#a) [b](reference/api.md)",
		"docs/users.md":                 "From machine level\n8 on.",
		"docs/upgrading.md":             "Level 8. [c](internals/)",
		"docs/internals/disk.md":        "Level 7.",
		"docs/reference/api.md":         "One.\n<!-- What follows is written by -->\nLevel 9.",
		"docs/reference/conformance.md": "Two words.",
	}

	words := map[string]int{
		"README": 1, "guides": 10, "written reference": 1, "generated reference": 11, "internals": 2,
	}
	if got := countWords(pages); !maps.Equal(got, words) {
		t.Errorf("the words are %v, want %v", got, words)
	}
	if got := unreachedPages(pages); !slices.Equal(got, []string{"docs/reference/conformance.md", "docs/users.md"}) {
		t.Errorf("unreached: %v", got)
	}
	levels := []string{"docs/reference/api.md: Level 9", "docs/users.md: level 8"}
	if got := numberedLevels(pages); !slices.Equal(got, levels) {
		t.Errorf("levels: %v", got)
	}
}

// readManual returns the text of each page, by its path.
func readManual(t *testing.T) map[string]string {
	pages := map[string]string{}
	for _, page := range manual(t) {
		pages[page] = read(t, page)
	}
	return pages
}

var generatedMark = regexp.MustCompile(`(?m)^<!-- (The rest is generated|What follows is written)`)

// splitGenerated returns the part of a page that people write, and the part that a test writes.
func splitGenerated(page, text string) (written, generated string) {
	if page == "docs/reference/conformance.md" { // a summary of the generated register
		return "", text
	}
	if at := generatedMark.FindStringIndex(text); at != nil {
		return text[:at[0]], text[at[0]:]
	}
	return text, ""
}

// countWords returns the number of words in each part of the manual, counted as by wc -w.
func countWords(pages map[string]string) map[string]int {
	words := map[string]int{}
	for page, text := range pages {
		part := "guides"
		switch {
		case page == "README.md":
			part = "README"
		case strings.HasPrefix(page, "docs/reference/"):
			part = "written reference"
		case strings.HasPrefix(page, "docs/internals/"):
			part = "internals"
		}

		written, generated := splitGenerated(page, text)
		words[part] += len(strings.Fields(written))
		words["generated reference"] += len(strings.Fields(generated))
	}
	return words
}

// unreachedPages returns the pages in docs to which no chain of links leads from the index. A link to
// a directory leads to the pages in it.
func unreachedPages(pages map[string]string) []string {
	unreached := maps.Clone(pages)
	delete(unreached, "README.md")

	var visit func(page string)
	visit = func(page string) {
		text, isNew := unreached[page]
		if !isNew {
			return
		}
		delete(unreached, page)

		for _, target := range captures(link, text) {
			file, _, _ := strings.Cut(target, "#")
			to := path.Join(path.Dir(page), file)
			for other := range pages {
				if other == to || file != "" && path.Dir(other) == to {
					visit(other)
				}
			}
		}
	}
	visit("docs/README.md")
	return slices.Sorted(maps.Keys(unreached))
}

var numberedLevel = regexp.MustCompile(`(?i)\blevels?(\]\([^)]*\))?[\s-]+\d+\b`)

// numberedLevels returns the mentions of numbered levels in the text of the users' pages.
// The output of a command may show one.
func numberedLevels(pages map[string]string) (mentions []string) {
	for _, page := range slices.Sorted(maps.Keys(pages)) {
		if page == "docs/upgrading.md" || strings.HasPrefix(page, "docs/internals/") {
			continue
		}

		for _, mention := range numberedLevel.FindAllString(codeBlock.ReplaceAllString(pages[page], ""), -1) {
			mentions = append(mentions, page+": "+oneSpace(mention))
		}
	}
	return mentions
}
