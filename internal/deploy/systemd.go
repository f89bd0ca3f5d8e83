package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// What the packages install.
const (
	unitName    = "foxmq.service"
	packagedDir = "/etc/foxmq"
)

const askTimeout = 10 * time.Second

// notActive finds the states in which a node serves nobody. Any other output counts as running, since
// stopped hosts are started all at once.
var notActive = regexp.MustCompile(`(?m)^ActiveState=(inactive|failed|activating|deactivating)$`)

// Packaged returns this machine, with the service of the packages.
func Packaged() *Machine {
	service := &systemd{}
	network := &udp{clusterAddr: func(settings []byte) string { return service.clusterAddr(settings) }}
	return &Machine{Dir: packagedDir, Scratch: "/run", Service: service, Data: service, Network: network}
}

// systemd is the Service of the packages.
type systemd struct{ *unit }

// runProgram returns a program's output. Its error has that output too.
func runProgram(cmd *exec.Cmd) (string, error) {
	var said tail
	cmd.Stdout = &said
	cmd.Stderr = &said
	cmd.WaitDelay = closeTimeout
	if err := cmd.Run(); err != nil {
		return "", errors.New(cmp.Or(said.String(), err.Error()))
	}
	return said.String(), nil
}

func systemctl(ctx context.Context, args ...string) (string, error) {
	return runProgram(exec.CommandContext(ctx, "systemctl", append(args, unitName)...))
}

// Open implements Service.
func (s *systemd) Open(ctx context.Context) (Owner, error) {
	shown, err := systemctl(ctx, "show", "--property="+unitProperties)
	if err != nil {
		return Owner{}, hint.With(fmt.Errorf("ask systemd: %w", err), "without systemd, copy the files by hand")
	}
	if s.unit, err = parseUnit(shown); err != nil {
		return Owner{}, err
	}
	err = s.findUser()
	return s.owner, err
}

// ServiceUser asks systemd as which user, and with which groups, it runs the packages' service. The
// primary group comes first.
func ServiceUser(ctx context.Context) (uid int, groups []int, _ error) {
	var s systemd
	if _, err := s.Open(ctx); err != nil {
		return 0, nil, err
	}
	return s.owner.UID, s.groups, nil
}

// Check implements Service.
func (s *systemd) Check(ctx context.Context, dir string) ([]string, error) {
	warnings, err := s.check(ctx, s.program, dir)
	if err != nil {
		return nil, errors.New("foxmq check refuses the new files:" + quoteLog(err.Error()))
	}
	return warnings, nil
}

// check runs foxmq check of any program as the service would run it. The error has its output.
func (s *systemd) check(ctx context.Context, program, dir string) ([]string, error) {
	args := slices.Concat([]string{"check"}, relocate(s.args, dir))
	said, err := runProgram(s.asService(ctx, program, dir, args...))
	return warningsIn(said), err
}

// asService returns a command with the service's user and variables. These name dir as the
// configuration directory.
func (s *systemd) asService(ctx context.Context, program, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = relocate(s.env, dir)
	cmd.Dir = s.workingDir
	runAs(cmd, s.owner, s.groups)
	return cmd
}

// usualInASite finds the warnings that need no action. Setup reports a move until all members know it.
var usualInASite = regexp.MustCompile(`^only users of the whole cluster|: a node has moved since`)

func warningsIn(said string) (warnings []string) {
	for line := range strings.Lines(said) {
		text, found := strings.CutPrefix(line, "foxmq: warning: ")
		if found && !usualInASite.MatchString(text) {
			warnings = append(warnings, strings.TrimSpace(text))
		}
	}
	return warnings
}

// Restart implements Service.
func (s *systemd) Restart(ctx context.Context) error {
	if _, err := systemctl(ctx, "enable"); err != nil {
		return err
	}
	_, _ = systemctl(ctx, "reset-failed") // lifts the limit on starts; it fails for a unit that never ran
	if _, err := systemctl(ctx, "restart"); err != nil {
		return errors.New("the service does not start" + lastLog(ctx))
	}
	return nil
}

// Reload implements Service.
func (s *systemd) Reload(ctx context.Context) error {
	_, err := systemctl(ctx, "reload")
	return err
}

// Stop implements Service.
func (s *systemd) Stop(ctx context.Context) error {
	_, err := systemctl(ctx, "stop")
	return err
}

// lastLog returns the node's last lines, after a colon.
func lastLog(ctx context.Context) string {
	log, _ := runProgram(exec.CommandContext(ctx, "journalctl", "--quiet", "--no-pager", "--output=cat", "--lines=4",
		"--identifier=foxmq", "--unit="+unitName))
	if log == "" {
		return ""
	}
	return "; its log ends with:" + quoteLog(log)
}

// quoteLog indents each line, and takes off the program's name, which the operator's side prints again.
func quoteLog(log string) string {
	return strings.NewReplacer("\nfoxmq: ", "\n  ", "\n", "\n  ").Replace("\n" + log)
}

// Node implements Service.
func (s *systemd) Node(ctx context.Context, token string) Node {
	ctx, cancel := context.WithTimeout(ctx, 2*askTimeout)
	defer cancel()

	state, err := systemctl(ctx, "show", "--property=ActiveState")
	if err != nil {
		return Node{Running: true, Reason: err.Error()} // a start would be an unguarded restart
	}
	if notActive.MatchString(state) {
		return Node{Reason: "the service has stopped" + lastLog(ctx)}
	}

	addr := s.adminAddr()
	if addr == "off" {
		return Node{Running: true, Silent: true, Reason: "it has no admin listener"}
	}
	return askNode(ctx, addr, cmp.Or(s.setting("admin-token"), token))
}

// Spare implements Service.
func (s *systemd) Spare(ctx context.Context, token string) (inspect.Spare, error) {
	client, err := s.client(token)
	if err != nil {
		return inspect.Spare{}, err
	}
	return client.Spare(ctx)
}

// client returns a client of the node's admin listener.
func (s *systemd) client(token string) (*apiclient.Client, error) {
	addr := s.adminAddr()
	if addr == "off" {
		return nil, errors.New("it has no admin listener")
	}
	return localClient(addr, cmp.Or(s.setting("admin-token"), token)), nil
}

// adminAddr returns the address of the node's admin listener, or "off".
func (s *systemd) adminAddr() string {
	// The settings may name another address by now than the one that the node has noted.
	noted := strings.TrimSpace(string(readWithin(s.dataDir, "admin-addr")))
	addr := cmp.Or(noted, s.setting("admin-addr"), admin.DefaultAddr)

	// A listener on all addresses notes this one, also where IPv6 is turned off.
	if port, found := strings.CutPrefix(addr, "[::]:"); found {
		return "127.0.0.1:" + port
	}
	return addr
}

func localClient(addr, token string) *apiclient.Client {
	client := apiclient.Access{Token: token}.Client(addr)
	client.Local = true
	client.Timeout = askTimeout
	return client
}

// askNode asks a node on this machine. Without the right token, it learns only whether the node is ready.
func askNode(ctx context.Context, addr, token string) Node {
	client := localClient(addr, token)
	s, _, err := client.Status(ctx)
	if err != nil {
		n := Node{Running: true, Unasked: err.Error()}
		if _, err := client.Ready(ctx); err != nil {
			n.Reason = err.Error()
			return n
		}
		n.Ready, n.Orders, n.Votes = true, true, true
		return n
	}

	n := describeNode(&s)
	list, err := client.Files(ctx, nil)
	if err != nil {
		n.Unasked = err.Error()
	}
	n.noteFiles(list)
	return n
}

func describeNode(s *status.Status) Node {
	n := Node{Running: true, Ready: s.Ready, Reason: s.Reason, Orders: s.Ready || s.Node.Quorum, Number: s.Member}
	n.Votes = s.Ready || n.Orders && s.Reason == drain.Reason
	n.Members = s.Node.List.Members
	for _, p := range s.Node.Peers {
		if p.Connected && !p.Unresponsive {
			n.Peers = append(n.Peers, p.Member)
		}
	}
	return n
}

func (n *Node) noteFiles(list admin.FileList) {
	n.Awaits = list.RestartNeeded
	n.Unread = map[string]string{}
	for _, f := range list.Files {
		switch {
		case f.State != admin.FilePending && f.State != admin.FileRefused:
		case slices.Contains(keptWhenGone, f.Name) && !files.Exists(filepath.Join(packagedDir, f.Name)):
			n.Awaits = append(n.Awaits, f.Name)
		default:
			n.Unread[f.Name] = cmp.Or(f.Cause, "it has not read the file yet")
		}
	}
}
