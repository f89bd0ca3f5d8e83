package compare

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// setup names a configuration of the brokers.
type setup string

const (
	open     setup = "open"     // Mosquitto's defaults, without logins
	guarded  setup = "guarded"  // Mosquitto's passwords, ACL and limits
	extended setup = "extended" // for FoxMQ's own topics and properties
)

// The limits of the guarded setup. The import only raises FoxMQ's limit for a session, so both
// brokers have the same one only above FoxMQ's default.
const (
	sessionLimit = 66000
	payloadLimit = 20000
)

const password = "secret"

// In the ACL, the first + stands for the level that keeps scripts apart.
const acl = `topic read +/home/#
user admin
topic #
topic $app/#
user device
topic write +/home/hall/#
topic read +/home/+/lamp
topic +/jobs/#
user viewer
topic deny +/home/hall/door
topic read +/home/#
topic read +/tasks/a
pattern barrier/#
pattern +/home/%u/#
`

// extendedFiles admit any user name, so that each script has users and quotas of its own.
var extendedFiles = map[string]string{
	"foxmq.toml": "allow-anonymous-login = true\n",
	"users.toml": "[[access]]\naction = 'trust'\nnetworks = ['127.0.0.0/8']\n",
	"permissions.toml": `default = "allow"
[permissions.'*']
topic = [
  { filter = "+/state/secret", denied = ["publish", "subscribe"] },
  { filter = "$to/#", allowed = ["publish"] },
  { filter = "$foxmq/claim/#", allowed = ["subscribe"] },
  { filter = "$foxmq/presence/#", allowed = ["subscribe"] },
]
`,
}

// broker is a Mosquitto, or the nodes of a FoxMQ.
type broker struct {
	addrs []string
	admin string // FoxMQ's admin address
	token string
}

// start starts the rival and today's FoxMQ with equal configurations. A cluster has four members
// and a follower.
func (r rival) start(t *testing.T, s setup, clustered bool) [2]*broker {
	if r.release == "" {
		return r.startMosquitto(t, s, clustered)
	}

	// Both get the release's own files, as after an upgrade.
	released := cluster.Release(t, r.release)
	files := extendedFiles
	if s != extended {
		files = importConfig(t, released, writeConfig(t, s, 1883))
	}
	return [2]*broker{startFoxMQ(t, released, files, clustered), startFoxMQ(t, r.today, files, clustered)}
}

func (r rival) startMosquitto(t *testing.T, s setup, clustered bool) [2]*broker {
	port := kit.FreePorts(t, 1, "tcp")[0]
	config := writeConfig(t, s, port)
	remotes.Run(t, kit.Loopback(port), *mosquittoPath, "-c", config)

	files := importConfig(t, r.today, config)
	return [2]*broker{{addrs: []string{kit.Loopback(port)}}, startFoxMQ(t, r.today, files, clustered)}
}

func writeConfig(t *testing.T, s setup, port int) (path string) {
	dir := t.TempDir()
	write := func(name, text string) string {
		kit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}

	// With "user root", a Mosquitto that root starts can still read the test's files.
	config := fmt.Sprintf("user root\nset_tcp_nodelay true\nlistener %d 127.0.0.1\nallow_anonymous true\n", port)
	if s == guarded {
		passwords := write("passwords", "")
		for _, user := range []string{"admin", "device", "viewer"} {
			run(t, "mosquitto_passwd", "-b", passwords, user, password)
		}
		config += fmt.Sprintf("password_file %s\nacl_file %s\n", passwords, write("acl", acl))
		config += fmt.Sprintf("max_queued_messages %d\nmessage_size_limit %d\n", sessionLimit, payloadLimit)
		config += "max_inflight_messages 500\n"
	}
	return write("mosquitto.conf", config)
}

// importConfig returns the files that a program makes from Mosquitto's configuration.
func importConfig(t *testing.T, program, config string) (files map[string]string) {
	imported := filepath.Join(t.TempDir(), "foxmq.d")
	run(t, program, "import", "mosquitto", config, imported)

	files = map[string]string{}
	entries, err := os.ReadDir(imported)
	kit.Must(t, err)
	for _, entry := range entries {
		if entry.IsDir() {
			continue
		}
		text, err := os.ReadFile(filepath.Join(imported, entry.Name()))
		kit.Must(t, err)
		files[entry.Name()] = string(text)
	}
	return files
}

func startFoxMQ(t *testing.T, program string, files map[string]string, clustered bool) *broker {
	// The kit admits anonymous clients by a flag, which must not override the imported setting.
	anonymous := strings.Contains(files["foxmq.toml"], "allow-anonymous-login = true")
	p := cluster.Program{Path: program, Flags: []string{"--allow-anonymous-login=" + strconv.FormatBool(anonymous)}}

	config := cluster.Config{Nodes: 1, Files: files, Programs: []cluster.Program{p, p, p, p, p}}
	if clustered {
		config.Nodes = 4
	}
	c := cluster.New(t, config)
	b := &broker{admin: c.Nodes[0].Admin, token: strings.TrimSpace(files["admin-token"])}
	if b.token == "" {
		b.token = c.Nodes[0].Token()
	}
	if clustered {
		c.WaitReady(c.AddFollower(b.invite(t, program)))
	}

	for _, node := range c.Nodes {
		node.Await("the program's highest level", func() bool {
			status, err := node.Status()
			return err == nil && status.Node.Level.Level == status.Node.Level.Speaks
		})
		b.addrs = append(b.addrs, node.MQTT)
	}
	return b
}

// invite returns a follower's token. A new cluster can be ready before its level allows followers.
func (b *broker) invite(t *testing.T, program string) string {
	tokenFile := filepath.Join(t.TempDir(), "admin-token")
	kit.Must(t, os.WriteFile(tokenFile, []byte(b.token), 0o600))

	var token []byte
	var complaints strings.Builder
	var err error
	kit.Comes(kit.Patience, func() bool {
		cmd := exec.Command(program, "invite", "--token-only", "--admin-addr", b.admin,
			"--admin-token-file", tokenFile, "--timeout", kit.Patience.String())
		complaints.Reset()
		cmd.Stderr = &complaints
		token, err = cmd.Output()
		return !strings.Contains(complaints.String(), "not possible yet")
	})

	if err != nil {
		t.Fatalf("foxmq invite: %v\n%s", err, &complaints)
	}
	return strings.TrimSpace(string(token))
}

func run(t *testing.T, program string, args ...string) {
	cmd := exec.Command(program, args...)
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
}

// mosquittoRelease returns N for Mosquitto 2.0.N. It skips the test for other versions.
func mosquittoRelease(t *testing.T) int {
	remotes.Need(t, *mosquittoPath)
	help, _ := exec.Command(*mosquittoPath, "-h").Output() // it exits with 3
	found := regexp.MustCompile(`version 2\.0\.(\d+)`).FindSubmatch(help)
	if found == nil {
		t.Skipf("the list of differences is for Mosquitto 2.0, not for %.25q", help)
	}
	release, _ := strconv.Atoi(string(found[1]))
	return release
}

func (b *broker) dial(node int) (net.Conn, error) {
	return net.DialTimeout("tcp", b.addrs[node%len(b.addrs)], kit.Patience)
}
