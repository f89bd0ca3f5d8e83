package devcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap/zapcore"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/child"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// readyWithin is how long the nodes may take to become ready. askEvery is how often they
// are polled.
const (
	readyWithin = time.Minute
	askEvery    = 50 * time.Millisecond
)

// maxDevNodes limits --nodes, and --followers.
const maxDevNodes = 32

// dev is a temporary cluster on loopback. Its data is removed when it stops.
type dev struct {
	nodes, followers                 int           // nodes counts only the members
	mqttPort, adminPort, clusterPort int           // ports of the first node; each further node adds 1
	mqttHost, adminHost              string        // empty means loopback
	listeners                        []devListener // the optional listeners that are switched on
	settings                         []string      // environment variables for all nodes
	memberSettings                   []string      // further ones for members; followers would warn of them
	adminTLS, needsLogin             bool
	adminToken                       string // the one that the user has set, or ""
	logFormat                        string
	verbose                          bool // show all of the nodes' logs, and not only warnings
	out, err                         io.Writer
}

// devNode holds the addresses of one node.
type devNode struct {
	name                 string
	follower             bool
	mqtt, admin, cluster string   // a follower has no cluster address
	listeners            []string // addresses, in the order of dev.listeners
	pid                  int      // the node's process id, once it is started
}

const devLong = `Run a cluster on loopback, without users. It keeps a history for replays and receipts. Its files are
in a temporary directory, which is removed when Ctrl-C stops the nodes.

Settings of foxmq run, given as flags or environment variables, apply to all nodes; foxmq.toml is
not read. A listener's address applies to the first node, and each further node uses the next port.`

// NewDev returns the command foxmq dev.
func NewDev() *cobra.Command {
	d, settings := &dev{}, newDevSettings()
	cmd := cmdline.NewCommand("dev", "Run a cluster on this machine, to try things out")
	cmd.Long = devLong
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if d.nodes < 1 || d.nodes > maxDevNodes {
			return exit.Usagef("--nodes %d: want 1 to %d", d.nodes, maxDevNodes)
		}
		if d.followers < 0 || d.followers > maxDevNodes {
			return exit.Usagef("--followers %d: want 0 to %d", d.followers, maxDevNodes)
		}

		d.out, d.err = cmd.OutOrStdout(), cmd.ErrOrStderr()
		if err := settings.apply(d, cmd.Flags()); err != nil {
			return err
		}
		ctx, stop := cmdline.Interruptible(cmd.Context())
		defer stop()
		return d.run(ctx)
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().IntVar(&d.nodes, "nodes", 4, "`number` of nodes that vote")
	cmd.Flags().IntVar(&d.followers, "followers", 0, "`number` of further nodes, which serve clients but do not vote")
	cmd.Flags().IntVar(&d.mqttPort, "port", 1883, "MQTT `port` of the first node; each further node uses the next port")
	cmd.Flags().IntVar(&d.adminPort, "admin-port", 9883, "admin `port` of the first node")
	cmd.Flags().IntVar(&d.clusterPort, "cluster-port", 19793,
		"first UDP `port` for traffic between the nodes; ports in use are skipped")
	cmd.Flags().BoolVarP(&d.verbose, "verbose", "v", false, "show the nodes' full logs, not only warnings")
	cmd.Flags().AddFlagSet(settings.flags)
	cmd.SetFlagErrorFunc(nodeconfig.WrongFlag)
	return cmd
}

// run runs the cluster until ctx ends, and then returns nil. It returns an error if a node fails to
// start or stops earlier.
func (d *dev) run(ctx context.Context) (err error) {
	nodes, err := d.plan()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "foxmq-dev-")
	if err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := writeDevBook(dir, nodes[:d.nodes]); err != nil {
		return err
	}
	runtime.LockOSThread() // Linux kills a child when the thread that started it ends
	defer runtime.UnlockOSThread()
	group, groupCtx := errgroup.WithContext(ctx)
	if err := d.startAll(groupCtx, group, dir, nodes); err != nil {
		group.Go(func() error { return err })
	} else {
		d.welcome(dir, nodes)
	}

	err = group.Wait()
	if ctx.Err() != nil {
		fmt.Fprintln(d.out, "stopped")
		return nil
	}
	return err
}

func writeDevBook(dir string, nodes []devNode) error {
	addrs := container.Map(nodes, func(n devNode) string { return n.cluster })
	book, keys, err := addressbook.Generate(addrs)
	if err != nil {
		return err
	}
	return addressbook.Write(dir, book, keys, false)
}

// size returns the number of members and followers.
func (d *dev) size() int { return d.nodes + d.followers }

// startAll starts the members and then the followers, and waits until all are ready.
func (d *dev) startAll(ctx context.Context, group *errgroup.Group, dir string, nodes []devNode) error {
	members, followers := nodes[:d.nodes], nodes[d.nodes:]
	if err := d.start(ctx, group, dir, members, d.memberSettings...); err != nil {
		return err
	}
	if err := waitReady(ctx, members); err != nil || len(followers) == 0 {
		return err
	}

	member := &apiclient.Client{Addr: members[0].admin, Local: true, Timeout: readyWithin}
	member.Token = d.adminToken
	invited, err := member.Invite(ctx, 0)
	if err != nil {
		return fmt.Errorf("invite the followers: %w", err)
	}

	if err := d.start(ctx, group, dir, followers, config.Variable("join")+"="+invited.Token); err != nil {
		return err
	}
	return waitReady(ctx, followers)
}

// start starts nodes, with further variables. The errgroup waits for every node that was started,
// even if start fails.
func (d *dev) start(ctx context.Context, group *errgroup.Group, dir string, nodes []devNode, more ...string) error {
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find own binary: %w", err)
	}
	log := zapcore.Lock(zapcore.AddSync(d.err))
	// Settings are passed as variables, since other users can see a command line. If a name
	// repeats, the last value counts.
	env := slices.Concat([]string{"FOXMQ_ALLOW_ANONYMOUS_LOGIN=true"}, d.settings, more)
	if !d.verbose && os.Getenv("FOXMQ_LOG") == "" && os.Getenv("RUST_LOG") == "" {
		env = append(env, "FOXMQ_LOG=warn")
	}
	for i := range nodes {
		n := &nodes[i]
		args := []string{
			"run", dir, "--until-eof", "--log", d.logFormat, "--mqtt-addr", n.mqtt, "--admin-addr", n.admin,
		}
		if n.follower {
			args = append(args, "--data-dir", filepath.Join(dir, "data", n.name))
		} else {
			key := filepath.Join(dir, addressbook.KeyFile(i))
			args = append(args, "--secret-key-file", key, "--cluster-addr", n.cluster)
		}
		for j, addr := range n.listeners {
			args = append(args, "--"+d.listeners[j].flag(), addr)
		}
		process, err := child.Start(ctx, &prefixer{out: log, prefix: n.name + " | "}, env, exe, args...)
		if err != nil {
			return fmt.Errorf("start %s: %w", n.name, err)
		}
		n.pid = process.Process.Pid
		group.Go(func() error {
			return fmt.Errorf("%s stopped: %w", n.name, cmp.Or(process.Wait(), errors.New("exit status 0")))
		})
	}
	return nil
}

func waitReady(ctx context.Context, nodes []devNode) error {
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	for _, n := range nodes {
		for _, err := askReady(ctx, n.admin); err != nil; _, err = askReady(ctx, n.admin) {
			if !pace.Sleep(ctx, askEvery) {
				return fmt.Errorf("%s did not get ready: %w", n.name, err)
			}
		}
	}
	return nil
}

// pages returns the URL of a node's web pages.
func (d *dev) pages(n devNode) string {
	if d.adminTLS {
		return strings.Replace(apiclient.BaseURL(n.admin), "http:", "https:", 1)
	}
	return apiclient.BaseURL(n.admin)
}

// welcome prints how to use the cluster. dir is its configuration directory.
func (d *dev) welcome(dir string, nodes []devNode) {
	var b strings.Builder
	audience := "anyone on this machine"
	switch {
	case d.needsLogin:
		audience = "clients that log in"
	case d.mqttHost != "" && d.mqttHost != loopbackHost:
		audience = "anyone who can reach them"
	}
	fmt.Fprintf(&b, "%d MQTT nodes are ready, for %s:\n", len(nodes), audience)
	for _, n := range nodes {
		fmt.Fprintf(&b, "    %s   %s%s", n.mqtt, d.pages(n), apiclient.ReadyPath)
		for i, addr := range n.listeners {
			fmt.Fprintf(&b, "   %s %s", d.listeners[i].name, addr)
		}
		if n.follower {
			b.WriteString("   follower")
		}
		fmt.Fprintln(&b)
	}
	fmt.Fprintf(&b, "Subscribe on one and publish on another:\n")
	fmt.Fprintf(&b, "    %s sub -p %d 'swarm/#' -v\n", os.Args[0], d.mqttPort+len(nodes)-1)
	fmt.Fprintf(&b, "    %s pub -p %d swarm/hello 'first!'\n", os.Args[0], d.mqttPort)
	fmt.Fprintf(&b, "Their configuration is in %s. Receipts are verified with its %s.\n", dir, config.AddressBookFile)
	switch {
	case d.adminToken != "":
		fmt.Fprintf(&b, "Watch them at %s, with the admin token that you have set.\n", d.pages(nodes[0]))
	case d.adminTLS: // name the address in a variable: with --admin-addr, "token show" would also need --admin-ca-file
		fmt.Fprintf(&b, "Watch them at %s, with the token of: FOXMQ_ADMIN_ADDR=%s %s token show\n",
			d.pages(nodes[0]), nodes[0].admin, os.Args[0])
	default:
		fmt.Fprintf(&b, "Watch them at %s, with the token of: %s token show --admin-addr %s\n",
			d.pages(nodes[0]), os.Args[0], nodes[0].admin)
	}
	fmt.Fprintf(&b, "Ctrl-C stops them.")
	fmt.Fprintln(d.out, b.String())
}

// askReady asks a node on this machine whether it is ready.
func askReady(ctx context.Context, adminAddr string) (string, error) {
	return (&apiclient.Client{Addr: adminAddr, Local: true}).Ready(ctx)
}
