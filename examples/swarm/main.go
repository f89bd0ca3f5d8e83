// This example is an agent of a swarm, which uses Eclipse Paho to reach a cluster over the network.
// It works together with the programs of the same names in Python and JavaScript.
package main

import (
	"cmp"
	"errors"
	"log"
	"os"
	"strconv"
	"strings"
)

var errUsage = errors.New(
	"usage: swarm leader|bidder|worker|watchdog NAME [HOST:PORT,HOST:PORT,... [TASKS|SECONDS]]",
)

func main() {
	log.SetFlags(0)
	if err := play(argument(1), argument(2)); err != nil {
		log.Fatal(err)
	}
}

func play(role, name string) error {
	servers := cmp.Or(argument(3), "127.0.0.1:1883")
	number, err := strconv.Atoi(cmp.Or(argument(4), "0"))
	if err != nil || name == "" {
		return errUsage
	}

	a := &agent{name: name, servers: strings.Split(servers, ",")}
	switch role {
	case "leader":
		return a.run(campaign)
	case "bidder":
		return bid(a, cmp.Or(number, 100))
	case "worker":
		return a.run(work)
	case "watchdog":
		return postponeAlarm(a, cmp.Or(number, 20)) // long enough to leave a node that is cut off
	default:
		return errUsage
	}
}

// argument returns an argument of the command line, or "" if it is missing.
func argument(i int) string {
	if i >= len(os.Args) {
		return ""
	}
	return os.Args[i]
}
