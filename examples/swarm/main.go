// This example is an agent of a swarm, which reaches a cluster over the network. It works together
// with the programs of the same names in Python and JavaScript.
package main

import (
	"cmp"
	"context"
	"errors"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/client"
)

var errUsage = errors.New(
	"usage: swarm leader|bidder|worker|watchdog|draw_seller|draw_agent NAME [HOST:PORT,HOST:PORT,... [TASKS|SECONDS]]",
)

type agent struct {
	*client.Client
	name   string
	number int // of tasks or seconds; 0 means the role's default
}

var roles = map[string]func(*agent, context.Context) error{
	"leader":   (*agent).campaign,
	"bidder":   (*agent).bid,
	"worker":   (*agent).work,
	"watchdog": (*agent).postponeAlarm,

	"draw_seller": (*agent).holdDraw,
	"draw_agent":  (*agent).enterDraws,
}

func main() {
	log.SetFlags(0)
	if err := play(argument(1), argument(2)); err != nil {
		log.Fatal(err)
	}
}

func play(role, name string) error {
	number, err := strconv.Atoi(cmp.Or(argument(4), "0"))
	if err != nil || name == "" || roles[role] == nil {
		return errUsage
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	c, err := client.Dial(ctx, options(role, name))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()

	err = roles[role](&agent{c, name, number}, ctx)
	if ctx.Err() != nil {
		return nil // Ctrl-C is no failure
	}
	return err
}

func options(role, name string) client.DialOptions {
	o := client.DialOptions{
		Servers:  strings.Split(cmp.Or(argument(3), "127.0.0.1:1883"), ","),
		Password: os.Getenv("FOXMQ_PASSWORD"),
		Log:      slog.Default(),
	}
	if o.Password != "" {
		o.User = name
	}

	// A leader gives its name to the connection that holds its claim.
	if role != "leader" {
		o.ClientID = name
	}
	return o
}

// argument returns an argument of the command line, or "" if it is missing.
func argument(i int) string {
	if i >= len(os.Args) {
		return ""
	}
	return os.Args[i]
}
