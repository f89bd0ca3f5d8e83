package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/hint"
	"github.com/foxmq/foxmq/internal/inuse"
)

// readyWithin is how long the nodes may take to be ready, and askEvery how often they are asked.
const (
	readyWithin = time.Minute
	askEvery    = 50 * time.Millisecond
)

// maxDevNodes is what one machine can be asked to run.
const maxDevNodes = 32

// dev is a temporary cluster on loopback. Its data is removed when it stops.
type dev struct {
	exe                              string // the binary that each node runs
	nodes                            int
	mqttPort, adminPort, clusterPort int // of the first node; the others have the next ones
	logFormat                        string
	verbose                          bool // show all of the nodes' logs, and not only warnings
	out, err                         io.Writer
}

// devNode is where one node listens.
type devNode struct {
	name                 string
	mqtt, admin, cluster string
	pid                  int // of its process, once it is started
}

func newDev() *cobra.Command {
	d := &dev{}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a cluster on this machine, to try things out",
		Long: `Run a cluster on loopback, without users. Its address book, keys and data are in a temporary directory.
Ctrl-C stops all nodes and removes the directory.`,
		Args: arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if d.nodes < 1 || d.nodes > maxDevNodes {
				return usagef("--nodes %d: want 1 to %d", d.nodes, maxDevNodes)
			}
			if d.exe, err = os.Executable(); err != nil {
				return fmt.Errorf("find own binary: %w", err)
			}
			d.out, d.err = cmd.OutOrStdout(), cmd.ErrOrStderr()
			ctx, stop := interruptible(cmd.Context())
			defer stop()
			return d.run(ctx)
		},
	}
	cmd.Flags().IntVar(&d.nodes, "nodes", 4, "`number` of nodes")
	cmd.Flags().IntVar(&d.mqttPort, "port", 1883, "MQTT `port` of the first node; the others have the next ones")
	cmd.Flags().IntVar(&d.adminPort, "admin-port", 9883, "admin `port` of the first node")
	cmd.Flags().IntVar(&d.clusterPort, "cluster-port", 19793, "UDP `port` to begin at; those in use are left out")
	cmd.Flags().BoolVarP(&d.verbose, "verbose", "v", false, "show all that the nodes log, and not only warnings")
	cmd.Flags().StringVarP(&d.logFormat, "log", "l", "compact", "`format` of the nodes' logs")
	return cmd
}

// run runs the cluster until ctx ends, which is no error, or a node stops.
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
	if err := writeDevBook(dir, nodes); err != nil {
		return err
	}
	runtime.LockOSThread() // a child may be bound to the thread that starts it
	defer runtime.UnlockOSThread()
	group, groupCtx := errgroup.WithContext(ctx)
	if err := d.start(groupCtx, group, dir, nodes); err != nil {
		group.Go(func() error { return err })
	}
	group.Go(func() error {
		if err := waitReady(groupCtx, nodes); err != nil {
			return err
		}
		d.welcome(nodes)
		return nil
	})
	err = group.Wait()
	if ctx.Err() != nil {
		fmt.Fprintln(d.out, "stopped")
		return nil
	}
	return err
}

// plan chooses the ports. That MQTT is on 1883 is what people will type, so a port that is in use is an error; the
// ports between the nodes can be any.
func (d *dev) plan() ([]devNode, error) {
	nodes := make([]devNode, d.nodes)
	udp := d.clusterPort
	for i := range nodes {
		n := &nodes[i]
		n.name = "node" + strconv.Itoa(i)
		var err error
		if n.mqtt, err = freeTCP(d.mqttPort+i, "--port"); err != nil {
			return nil, err
		}
		if n.admin, err = freeTCP(d.adminPort+i, "--admin-port"); err != nil {
			return nil, err
		}
		if n.cluster, udp, err = freeUDP(udp); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// freeTCP returns the address with the port, if it can be listened on.
func freeTCP(port int, flag string) (string, error) {
	l, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return "", hint.With(fmt.Errorf("port %d is not free: %w", port, err),
			"stop %s, or choose where the ports begin: foxmq dev %s %d", inuse.Holder(err), flag, 20000+port%10000)
	}
	return loopback(port), l.Close()
}

// freeUDP returns the first address from the port on that can be listened on, and the port behind it.
func freeUDP(port int) (addr string, next int, err error) {
	for ; port <= 65535; port++ {
		if l, err := net.ListenPacket("udp", loopback(port)); err == nil {
			return loopback(port), port + 1, l.Close()
		}
	}
	return "", 0, errors.New("no UDP port is free")
}

func writeDevBook(dir string, nodes []devNode) error {
	addrs := make([]string, len(nodes))
	for i, n := range nodes {
		addrs[i] = n.cluster
	}
	book, keys, err := addressbook.Generate(addrs)
	if err != nil {
		return err
	}
	return addressbook.Write(dir, book, keys, false)
}

// start starts the nodes. Those that could be started are the group's, also after an error.
func (d *dev) start(ctx context.Context, group *errgroup.Group, dir string, nodes []devNode) error {
	log := &sharedWriter{w: d.err}
	var env []string
	if !d.verbose && os.Getenv("FOXMQ_LOG") == "" && os.Getenv("RUST_LOG") == "" {
		env = []string{"FOXMQ_LOG=warn"}
	}
	for i := range nodes {
		n := &nodes[i]
		process, err := startChild(ctx, &prefixer{out: log, prefix: n.name + " | "}, env, d.exe,
			"run", dir, "--until-eof", "--allow-anonymous-login", "--log", d.logFormat,
			"--secret-key-file", filepath.Join(dir, fmt.Sprintf("key_%d.pem", i)),
			"--mqtt-addr", n.mqtt, "--admin-addr", n.admin, "--cluster-addr", n.cluster)
		if err != nil {
			return fmt.Errorf("start %s: %w", n.name, err)
		}
		n.pid = process.pid
		group.Go(func() error {
			err := process.wait()
			if err == nil {
				err = errors.New("exit status 0")
			}
			return fmt.Errorf("%s stopped: %w", n.name, err)
		})
	}
	return nil
}

func waitReady(ctx context.Context, nodes []devNode) error {
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	for _, n := range nodes {
		for {
			_, err := askReady(ctx, n.admin)
			if err == nil {
				break
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("%s did not get ready: %w", n.name, err)
			case <-time.After(askEvery):
			}
		}
	}
	return nil
}

// welcome says how to use the cluster.
func (d *dev) welcome(nodes []devNode) {
	var b strings.Builder
	fmt.Fprintf(&b, "%d MQTT nodes are ready, for anyone on this machine:\n", len(nodes))
	for _, n := range nodes {
		fmt.Fprintf(&b, "    %s   http://%s/readyz\n", n.mqtt, n.admin)
	}
	fmt.Fprintf(&b, "Subscribe on one and publish on another:\n")
	fmt.Fprintf(&b, "    %s sub -p %d 'swarm/#' -v\n", os.Args[0], d.mqttPort+len(nodes)-1)
	fmt.Fprintf(&b, "    %s pub -p %d swarm/hello 'first!'\n", os.Args[0], d.mqttPort)
	fmt.Fprintf(&b, "Watch them at http://%s, with the token of: %s token show --admin-addr %[1]s\n", nodes[0].admin, os.Args[0])
	fmt.Fprintf(&b, "Ctrl-C stops them.")
	fmt.Fprintln(d.out, b.String())
}
