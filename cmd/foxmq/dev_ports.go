package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"

	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const (
	loopbackHost = "127.0.0.1"
	highestPort  = 65535
)

// devListener is a listener that all nodes have, each at the port after that of the node before.
type devListener struct {
	name    string // as in its flag: mqtts for --mqtts-addr
	network string // tcp or udp
	host    string
	port    int // of the first node
}

func (l devListener) flag() string { return l.name + "-addr" }

// plan chooses the ports. That MQTT is on 1883 is what people will type, so a port that is in use is an error; the
// ports between the nodes can be any.
func (d *dev) plan() ([]devNode, error) {
	all := append([]devListener{
		{"mqtt", "tcp", cmp.Or(d.mqttHost, loopbackHost), d.mqttPort},
		{"admin", "tcp", cmp.Or(d.adminHost, loopbackHost), d.adminPort},
	}, d.listeners...)
	if err := checkRanges(all, d.nodes); err != nil {
		return nil, err
	}
	nodes := make([]devNode, d.nodes)
	for i := range nodes {
		addrs := make([]string, len(all))
		for j, l := range all {
			addrs[j] = net.JoinHostPort(l.host, strconv.Itoa(l.port+i))
			held, err := listen(l.network, addrs[j])
			if err != nil {
				return nil, l.notFree(l.port+i, err)
			}
			defer held.Close() // so that the nodes do not choose it for their own traffic
		}
		nodes[i] = devNode{name: "node" + strconv.Itoa(i), mqtt: addrs[0], admin: addrs[1], listeners: addrs[2:]}
	}
	var err error
	for i, udp := 0, d.clusterPort; i < len(nodes) && err == nil; i++ {
		nodes[i].cluster, udp, err = freeUDP(udp)
	}
	return nodes, err
}

// checkRanges checks that each listener has a port for every node, and shares none with another listener.
func checkRanges(all []devListener, nodes int) error {
	for i, l := range all {
		if last := highestPort + 1 - nodes; l.port < 1 || l.port > last {
			return usagef("%s port %d: want 1 to %d, since each node takes the next port", l.name, l.port, last)
		}
		for _, other := range all[:i] {
			if l.network == other.network && l.port < other.port+nodes && other.port < l.port+nodes {
				return usagef("%s port %d and %s port %d are too close: each needs %d in a row", other.name, other.port, l.name, l.port, nodes)
			}
		}
	}
	return nil
}

// notFree explains why one of the listener's ports cannot be used.
func (l devListener) notFree(port int, err error) error {
	other := strconv.Itoa(20000 + port%10000)
	choice := "--" + l.flag() + " " + net.JoinHostPort(l.host, other)
	if short, ok := portFlags[l.name]; ok && l.host == loopbackHost {
		choice = "--" + short + " " + other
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

// freeUDP returns the first address from the port on that can be listened on, and the port behind it.
func freeUDP(port int) (addr string, next int, err error) {
	for ; port <= highestPort; port++ {
		if l, err := net.ListenPacket("udp", loopback(port)); err == nil {
			return loopback(port), port + 1, l.Close()
		}
	}
	return "", 0, errors.New("no UDP port is free")
}
