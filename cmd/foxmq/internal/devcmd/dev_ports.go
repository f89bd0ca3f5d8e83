package devcmd

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const (
	loopbackHost = "127.0.0.1"
	highestPort  = 65535

	// anyHost stands for an address without a host, where 0.0.0.0 would leave IPv6 out.
	anyHost = "*"
)

// devListener is a listener that all nodes have, on consecutive ports.
type devListener struct {
	name    string // the start of the listener's flag, such as mqtts for --mqtts-addr
	network string // tcp or udp
	host    string
	port    int // the first node's port
}

func (l devListener) flag() string { return l.name + "-addr" }

func (l devListener) address(port int) string {
	return net.JoinHostPort(strings.TrimPrefix(l.host, anyHost), strconv.Itoa(port))
}

// plan chooses the nodes' ports. Users expect the MQTT and admin listeners at the given ports, so
// it is an error if one is in use. For traffic between the nodes, any free ports will do.
func (d *dev) plan() ([]devNode, error) {
	all := append([]devListener{
		{"mqtt", "tcp", cmp.Or(d.mqttHost, loopbackHost), d.mqttPort},
		{"admin", "tcp", cmp.Or(d.adminHost, loopbackHost), d.adminPort},
	}, d.listeners...)
	if err := checkRanges(all, d.size()); err != nil {
		return nil, err
	}
	nodes := make([]devNode, d.size())
	for i := range nodes {
		addrs := make([]string, len(all))
		for j, l := range all {
			addrs[j] = l.address(l.port + i)
			held, err := listen(l.network, addrs[j])
			if err != nil {
				return nil, l.notFree(l.port+i, err)
			}
			defer held.Close() // keep it open until the cluster ports are chosen, so that they cannot be this port
		}
		nodes[i] = devNode{name: "node" + strconv.Itoa(i), mqtt: addrs[0], admin: addrs[1], listeners: addrs[2:]}
		if i >= d.nodes {
			nodes[i].name = "follower" + strconv.Itoa(i-d.nodes)
			nodes[i].follower = true
		}
	}
	var err error
	for i, udp := 0, d.clusterPort; i < d.nodes && err == nil; i++ {
		nodes[i].cluster, udp, err = freePort("udp", udp)
	}
	return nodes, err
}

// checkRanges checks that each listener has a port for every node, and shares none with
// another listener.
func checkRanges(all []devListener, nodes int) error {
	for i, l := range all {
		if last := highestPort + 1 - nodes; l.port < 1 || l.port > last {
			return exit.Usagef("%s port %d: want 1 to %d, since each node takes the next port", l.name, l.port, last)
		}
		for _, other := range all[:i] {
			if l.network == other.network && l.port < other.port+nodes && other.port < l.port+nodes {
				return exit.Usagef("%s port %d and %s port %d are too close: each needs %d in a row",
					other.name, other.port, l.name, l.port, nodes)
			}
		}
	}
	return nil
}

// notFree explains why one of the listener's ports cannot be used.
func (l devListener) notFree(port int, err error) error {
	other := 20000 + port%10000
	choice := "--" + l.flag() + " " + l.address(other)
	if short, ok := portFlags[l.name]; ok && l.host == loopbackHost {
		choice = "--" + short + " " + strconv.Itoa(other)
	}
	return hint.With(fmt.Errorf("port %d is not free: %w", port, err),
		"stop %s, or choose where the ports begin: foxmq dev %s", listener.PortHolder(err), choice)
}

func listen(network, addr string) (io.Closer, error) {
	if network == "udp" {
		return net.ListenPacket(network, addr)
	}
	return net.Listen(network, addr)
}

func loopback(port int) string { return net.JoinHostPort(loopbackHost, strconv.Itoa(port)) }

// freePort returns the first free loopback address from port on, and the port at which the next
// search starts.
func freePort(network string, port int) (addr string, next int, err error) {
	for ; port <= highestPort; port++ {
		if l, err := listen(network, loopback(port)); err == nil {
			return loopback(port), port + 1, l.Close()
		}
	}
	return "", 0, fmt.Errorf("no %s port is free", strings.ToUpper(network))
}
