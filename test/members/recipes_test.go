package members

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// testbed has the machines that the recipes name: each is a directory and ports on loopback.
type testbed struct {
	t     *testing.T
	root  string
	udp   map[string]string
	nodes map[string]*cluster.Node
}

// commandBlock matches a block of commands in a guide, with the machines that it runs on.
var commandBlock = regexp.MustCompile("(?s)```sh on=([a-z,]+)([^\n]*)\n(.*?)```")

// follow runs the commands under a heading of a guide. It leaves out those that the reader repeats
// until the cluster is ready, since the tests wait for more than that.
func (s *testbed) follow(page, heading string) {
	s.t.Helper()
	guide, err := os.ReadFile("../../docs/" + page)
	_, section, _ := strings.Cut(string(guide), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	blocks := commandBlock.FindAllStringSubmatch(section, -1)
	if blocks == nil {
		s.t.Fatalf("%s has no commands under %q: %v", page, heading, err)
	}
	for _, block := range blocks {
		if strings.Contains(block[2], "retry") {
			continue
		}
		for machine := range strings.SplitSeq(block[1], ",") {
			for command := range strings.Lines(block[3]) {
				s.run(machine, command)
			}
		}
	}
}

// run does what a shell on the machine would do with a command of a guide.
func (s *testbed) run(machine, command string) {
	s.t.Helper()
	switch words := strings.Fields(command); {
	case strings.Contains(command, " >"): // [ssh MACHINE] foxmq … >FILE
		at := machine
		if words[0] == "ssh" {
			at, words = words[1], words[2:]
		}
		last := len(words) - 1
		s.write(filepath.Join(machine, words[last][1:]), s.command(at, words[1:last]))
	case words[0] == "scp":
		s.copy(machine, words[1:len(words)-1], strings.Replace(words[len(words)-1], ":", "/", 1))
	case words[1] == "run":
		s.start(machine, append(words, "foxmq.d")[2])
	default:
		s.command(machine, words[1:])
	}
}

func (s *testbed) copy(from string, files []string, to string) {
	s.t.Helper()
	for _, file := range files {
		data, err := os.ReadFile(filepath.Join(s.root, from, file))
		if err != nil || bytes.Contains(data, []byte("PRIVATE KEY")) {
			s.t.Fatalf("%s cannot be read, or is a private key, which no recipe may copy: %v", file, err)
		}
		s.write(filepath.Join(to, filepath.Base(file)), data)
	}
}

func (s *testbed) write(file string, data []byte) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.root, file), data, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *testbed) start(machine, dir string) {
	s.t.Helper()
	if old := s.nodes[machine]; old != nil {
		old.WaitEnd()
	}
	s.nodes[machine] = cluster.NewNode(s.t, filepath.Join(s.root, machine, dir),
		cluster.Program{}, "--cluster-addr", s.addr(machine+":19793"))
	s.nodes[machine].Start()
}

// addr returns what stands for the address of a machine here.
func (s *testbed) addr(named string) string {
	s.udp[named] = cmp.Or(s.udp[named], kit.FreeAddr(s.t, "udp"))
	return s.udp[named]
}

// command runs foxmq on a machine, with the addresses that the machines have here, and returns its
// standard output.
func (s *testbed) command(machine string, args []string) []byte {
	s.t.Helper()
	for i := range args {
		args[i] = regexp.MustCompile(`\w:19793`).ReplaceAllStringFunc(args[i], s.addr)
		if i > 0 && args[i-1] == "--admin" {
			args[i] = regexp.MustCompile(`\w`).ReplaceAllStringFunc(args[i], func(name string) string {
				return s.nodes[name].Admin
			})
		}
	}
	cmd := exec.Command(cluster.Binary(s.t), args...)
	cmd.Dir, cmd.Stderr = filepath.Join(s.root, machine), s.t.Output()
	if n := s.nodes[machine]; n != nil {
		cmd.Env = append(os.Environ(), "FOXMQ_ADMIN_ADDR="+n.Admin)
	}
	if err := os.MkdirAll(cmd.Dir, 0o700); err != nil {
		s.t.Fatal(err)
	}
	out, err := cmd.Output()
	if s.t.Logf("%s$ foxmq %s\n%s", machine, strings.Join(args, " "), out); err != nil {
		s.t.Fatal(err)
	}
	return out
}

// expect waits until the machines, one a letter, are the members of a list, with its book and with
// what was retained at first.
func (s *testbed) expect(list uint64, machines string) {
	s.t.Helper()
	for _, name := range strings.Split(machines, "") {
		n := s.nodes[name]
		n.AwaitList(list)
		kit.ExpectRetained(s.t, n.MQTT, "kept", "from the start")
		n.Await("the address book", func() bool {
			b, err := addressbook.Load(filepath.Join(s.root, name, "foxmq.d", "address-book.toml"))
			return err == nil && b.Later.List == list && !b.Later.Proposed && len(b.Members) == len(machines)
		})
	}
}

// TestRecipes takes one cluster through all recipes of the manual. A client of its first node stays
// connected until that stops.
func TestRecipes(t *testing.T) {
	t.Parallel()
	s := &testbed{t, t.TempDir(), map[string]string{}, map[string]*cluster.Node{}}
	if err := os.MkdirAll(filepath.Join(s.root, "a", "foxmq.d"), 0o700); err != nil {
		t.Fatal(err)
	}
	s.start("a", "foxmq.d")
	s.nodes["a"].AwaitList(1)
	retain(t, s.nodes["a"], "from the start")
	var wills atomic.Int32
	stays := kit.Dial(t, s.nodes["a"].MQTT, client.Options{OnMessage: func(*mqtt.Publish) { wills.Add(1) }})
	kit.Subscribe(t, stays, "wills", 1)

	s.follow("members.md", "Growing from one node to four")
	s.expect(2, "abcd")
	if _, reason := s.nodes["a"].Ready(); strings.Contains(reason, "alone") {
		t.Errorf("the first node says %q", reason)
	}
	cluster.Kill(s.nodes["d"])
	s.follow("members.md", "Replacing a dead machine")
	s.expect(3, "abce")
	s.follow("members.md", "Rotating a node's key")
	s.expect(4, "abce")
	s.follow("members.md", "Growing from four to seven")
	s.expect(5, "abcefgh")
	kit.Dial(t, s.nodes["b"].MQTT, client.Options{Will: &mqtt.Will{Topic: "wills"}})
	s.follow("members.md", "Removing nodes")
	s.expect(6, "acgh")
	kit.Await(t, "the will of a client whose member has left", func() bool { return wills.Load() == 1 })
	kit.Publish(t, stays, "last", "words", 1, true)

	s.nodes["d"].Start() // it has slept since list 2
	for _, name := range []string{"b", "d"} {
		n := s.nodes[name]
		keys, _ := filepath.Glob(filepath.Join(s.root, name, "foxmq.d", "key_*.pem"))
		for _, says := range []string{"this node was removed from the cluster", keys[0] + " is erased"} {
			if code := n.WaitEnd(); code != 4 || !strings.Contains(n.Said(), says) {
				t.Fatalf("%s ends with %d, and does not say %q", name, code, says)
			}
			n.Start()
		}
	}

	cluster.Kill(s.nodes["a"], s.nodes["c"], s.nodes["g"], s.nodes["h"])
	s.follow("members.md", "Recovering when the quorum is lost for good")
	s.nodes["a"].WaitReady()
	kit.ExpectRetained(t, s.nodes["a"].MQTT, "last", "words")
	s.command("a", strings.Fields("members add i:19793 --own-addr a:19793 -O ../i/foxmq.d"))
	s.start("i", "foxmq.d")
	s.nodes["i"].AwaitList(2)
	kit.ExpectRetained(t, s.nodes["i"].MQTT, "last", "words")
}

// Founders make their own keys, too.
func TestFoundingRecipe(t *testing.T) {
	t.Parallel()
	s := &testbed{t, t.TempDir(), map[string]string{}, map[string]*cluster.Node{}}
	s.follow("deploying.md", "Set up a cluster by hand")
	for _, n := range s.nodes {
		n.WaitReady()
	}
	retain(t, s.nodes["a"], "founded")
	kit.ExpectRetained(t, s.nodes["d"].MQTT, "kept", "founded")
}
