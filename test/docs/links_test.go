package docs

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	namedTest    = regexp.MustCompile("`((?:Test|Fuzz|Benchmark)[A-Z]\\w*)[^`]*`")
	declaredTest = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)\w+)\(`)
	link         = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	docsPath     = regexp.MustCompile(`(?:^|[^\w/]|\.\./)(docs/[\w/.-]+\.(?:md|png|svg)(?:#[\w-]+)?)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.+)$`)
	codeBlock    = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	notInAnchor  = regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
)

func TestNamedTestsExist(t *testing.T) {
	tests := map[string]bool{}
	walk(t, []string{".go"}, func(_, text string) {
		for _, m := range declaredTest.FindAllStringSubmatch(text, -1) {
			tests[m[1]] = true
		}
	})
	walk(t, []string{".md"}, func(path, text string) {
		for _, m := range namedTest.FindAllStringSubmatch(text, -1) {
			if !tests[m[1]] {
				t.Errorf("%s names %s, which does not exist", path, m[1])
			}
		}
	})
}

// TestLinks checks the links between files of the repository, including their anchors.
func TestLinks(t *testing.T) {
	walk(t, []string{".md"}, func(path, text string) {
		for _, m := range link.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
			switch target := m[1]; {
			case strings.Contains(target, "://"):
			case target[0] == '#':
				checkLink(t, path, path+target)
			default:
				checkLink(t, path, filepath.Dir(path)+"/"+target)
			}
		}
	})
}

// TestPagesNamedInCode checks the pages to which comments, messages, scripts and packages refer.
func TestPagesNamedInCode(t *testing.T) {
	extensions := []string{
		"", ".go", ".sh", ".py", ".js", ".html", ".toml", ".yml", ".yaml", ".json", ".service", ".conf",
	}
	walk(t, extensions, func(path, text string) {
		if !strings.Contains(text, "docs/") {
			return
		}
		for _, m := range docsPath.FindAllStringSubmatch(text, -1) {
			checkLink(t, path, m[1])
		}
	})
}

func checkLink(t *testing.T, from, target string) {
	t.Helper()
	to, err := url.Parse(target)
	if err == nil {
		_, err = os.Stat(filepath.Join(root, to.Path))
	}
	if err != nil {
		t.Errorf("%s refers to %s, which does not exist", from, filepath.Clean(target))
	} else if to.Fragment != "" && !anchors(read(t, to.Path))[to.Fragment] {
		t.Errorf("%s refers to %s, but the page has no such heading", from, filepath.Clean(target))
	}
}

// anchors returns the anchors of a page's headings, formed as GitHub forms them.
func anchors(page string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		name := base
		for i := 1; all[name]; i++ {
			name = fmt.Sprintf("%s-%d", base, i)
		}
		all[name] = true
	}
	return all
}
