package identity

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/files"
)

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) write(name, text string) {
	n.t.Helper()
	path := n.cfg.file(name)
	n.must(os.MkdirAll(filepath.Dir(path), 0o700))
	n.must(os.WriteFile(path, []byte(text), 0o600))
}

func (n *node) ignoreFile() string {
	n.t.Helper()
	text, err := os.ReadFile(n.cfg.file(GitIgnoreFile))
	n.must(err)
	return string(text)
}

// ignores checks the pattern of the history files, and those that follow the ones which every file has.
func (n *node) ignores(want ...string) {
	n.t.Helper()
	lines := strings.Split(strings.TrimSpace(n.ignoreFile()), "\n")
	if !slices.Contains(lines, "/history_*.toml") {
		n.t.Errorf("git sees the history files: it ignores %q", lines)
	}

	got := lines[1+len(keyDirNames):]
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		n.t.Errorf("git ignores %q, want %q", got, want)
	}
}

func TestGitIgnoresTheDataDirectory(t *testing.T) {
	c := newCluster(t, "a:1", "b:1")
	for dataDir, want := range map[string][]string{
		"":             {"/data/"},
		"state/[a]":    {`/state/\[a]/`, `/state/\[a].aside-*/`},
		"../elsewhere": nil,
	} {
		n := newNode(t)
		if dataDir != "" {
			n.cfg.DataDir = n.cfg.file(dataDir)
		}
		n.give(c, c.keys[1])
		for range 2 {
			n.must(n.load().KeepOutOfGit())
			n.ignores(want...)
		}
	}
}

func TestGitKeepsAKeyInTheDataDirectory(t *testing.T) {
	c := newCluster(t, "a:1")
	for dir, place := range map[string]string{".": "/", "mine": "/mine/"} {
		n := newNode(t)
		n.give(c, c.keys[0])
		n.cfg.DataDir = n.cfg.file(dir)
		n.cfg.SecretKeyFile = filepath.Join(n.cfg.DataDir, "key_0.pem")
		n.must(os.MkdirAll(n.cfg.DataDir, 0o700))
		n.must(os.Rename(n.cfg.file("key_0.pem"), n.cfg.SecretKeyFile))

		n.must(n.load().KeepOutOfGit())
		lines := strings.Split(n.ignoreFile(), "\n")
		hasOwn := slices.Contains(lines, place+"state.db") && slices.Contains(lines, place+"history_*.toml")
		if !hasOwn || slices.Contains(lines, place) {
			t.Errorf("with data and key in %s, git ignores %q", dir, lines)
		}
	}
}

func TestGitIgnoresTheKeyOfANewFollower(t *testing.T) {
	n := newNode(t)
	id := &Identity{Follower: true, hasDefaultData: true}
	n.cfg.Dir = n.cfg.file("missing")
	id.dir, id.DataDir, id.KeyDir = n.cfg.Dir, n.cfg.nodeDataDir(0), n.cfg.followerDir()

	n.must(id.KeepOutOfGit())
	n.must(id.IgnoreMade(id.CertificateFile()))
	n.ignores("/data/")
}

func TestNodesThatStartTogetherShareTheIgnoreFile(t *testing.T) {
	n := newNode(t)
	var want []string
	var starting sync.WaitGroup
	for _, name := range []string{"a", "b", "c", "d"} {
		want = append(want, "/"+name+"/", "/"+name+".aside-*/")
		id := &Identity{dir: n.cfg.Dir, KeyDir: n.cfg.Dir, DataDir: n.cfg.file(name)}
		starting.Go(func() {
			if err := id.KeepOutOfGit(); err != nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()

	n.ignores(want...)
	if entries, _ := os.ReadDir(n.cfg.Dir); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
}

func TestGitIgnoresOnlyCertificatesThatNodesHaveMade(t *testing.T) {
	c := newCluster(t, "a:1", "b:1", "c:1")
	n := newNode(t)
	n.give(c, c.keys[0])
	for _, name := range []string{"key_1.crt", "authority_1.crt", "key_2.crt"} {
		n.write(name, "")
	}

	id := n.load()
	n.must(id.KeepOutOfGit())
	n.ignores("/data/", "/key_1.crt")
	n.must(id.IgnoreMade(id.CertificateFile()))
	n.ignores("/data/", "/key_0.crt", "/key_1.crt")
}

func TestGitIgnoresTheKeyOfANodeThatHasGrown(t *testing.T) {
	n := newNode(t)
	id := n.work(1)
	n.must(id.KeepOutOfGit())
	n.ignores("/data/") // key_0.pem may yet come from foxmq address-book

	grown := &membership.List{Number: 2, Members: booklist.Of(id.Founding).Members}
	n.must(id.writeBook(grown))
	n.ignores("/data/", "/key_0.pem")

	n.remove(n.cfg.file(GitIgnoreFile))
	id.Alone = false // as after a restart
	n.must(id.KeepOutOfGit())
	n.ignores("/data/", "/key_0.pem")
}

func TestTheOperatorsIgnoreFileStays(t *testing.T) {
	for _, text := range []string{"", "*.log\n", ignoreMark + "\r\n# /data/\r\n!/key_0.crt\r\n"} {
		n := newNode(t)
		n.write(GitIgnoreFile, text)
		id := n.load()
		n.must(id.KeepOutOfGit())
		n.must(id.IgnoreMade(id.CertificateFile()))
		if got := n.ignoreFile(); got != text {
			t.Errorf("%q has become %q", text, got)
		}
	}
}

func TestNoDirectoryIsMadeForTheIgnoreFile(t *testing.T) {
	n := newNode(t)
	n.cfg.DataDir = n.cfg.file("data")
	n.cfg.Dir = n.cfg.file("missing")
	if err := n.load().KeepOutOfGit(); err == nil || files.Exists(n.cfg.Dir) {
		t.Errorf("the directory was made: %v", err)
	}
}

func TestDataNamesHasTheDocumentedFiles(t *testing.T) {
	page, err := os.ReadFile("../../../docs/internals/disk.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "## The data directory")
	table, _, _ = strings.Cut(table, "###")

	cells := regexp.MustCompile("(?m)^\\| `[^|]+").FindAllString(table, -1)
	if len(cells) == 0 {
		t.Fatal("the page has no table of files")
	}
	for _, name := range strings.Fields(strings.Join(cells, "")) {
		if name = strings.Trim(name, "|`,/"); name != "" && !isDataName(name) {
			t.Errorf("dataNames lacks %s", name)
		}
	}
}
