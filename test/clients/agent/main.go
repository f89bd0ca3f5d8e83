// Agent is the Go agent of the scenarios; agent.py and agent.js do the same. It plays the roles in
// its arguments at once on one client, and prints lines of the form "NAME EVENT DETAIL". It has no
// code for failures: that is the client's job.
package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	name  = "go"
	pause = 700 * time.Millisecond
)

type agent struct {
	*client.Client
	stopped atomic.Bool
}

func main() {
	ctx := context.Background()
	a := &agent{Client: must(client.Dial(ctx, client.DialOptions{
		Servers:  strings.Split(os.Getenv("SERVERS"), ","),
		ClientID: os.Getenv("CLIENT_ID"),
		User:     name,
		Password: os.Getenv("PASSWORD"),
		TLS:      &tls.Config{RootCAs: must(tlsutil.ReadAuthorities(os.Getenv("CA_FILE"), nil))},
	}))}

	roles := map[string]func(context.Context){
		"pay": a.pay, "tally": a.tally, "bid": a.bid, "win": a.win, "count": a.count, "listen": a.listen,
		"register": a.register, "watch": a.watch, "lead": a.lead, "guard": a.guard, "work": a.work,
		"postpone": a.postpone, "toil": a.toil,
	}
	for _, role := range os.Args[1:] {
		go func() {
			roles[role](ctx)
			say("done-" + role)
		}()
	}

	must(a.Subscribe(ctx, "stop", func(context.Context, *client.Delivery) error {
		a.stopped.Store(true)
		return nil
	}))

	// The input ends with the test, however that ends.
	must(io.Copy(io.Discard, os.Stdin))
}

func say(words ...any) { fmt.Println(append([]any{name}, words...)...) }

func check(err error) {
	if err != nil {
		say("failed", err)
		os.Exit(1)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func add(tx *client.Tx, topic string, amount int) {
	balance, _ := strconv.Atoi(string(tx.Get(topic))) // an absent value counts as 0
	tx.Set(topic, fmt.Append(nil, balance+amount))
}

// pay competes with the other agents for the shop's account, and reports the sum of all accounts.
func (a *agent) pay(ctx context.Context) {
	for !a.stopped.Load() {
		must(a.Transact(ctx, []string{"account/" + name, "account/shop"}, func(tx *client.Tx) error {
			add(tx, "account/"+name, -1)
			add(tx, "account/shop", 1)
			return nil
		}))

		sum := 0
		for _, account := range must(a.List(ctx, "account/+")) {
			sum += must(strconv.Atoi(string(account.Payload)))
		}
		say("paid", sum)
		time.Sleep(pause)
	}
}

// tally pauses within its transaction, so that a fault hits the write and not the read.
func (a *agent) tally(ctx context.Context) {
	for !a.stopped.Load() {
		must(a.Transact(ctx, []string{"tally/" + name}, func(tx *client.Tx) error {
			time.Sleep(pause)
			add(tx, "tally/"+name, 1)
			return nil
		}))
		say("tallied")
	}
}

// bid competes with the other agents for tasks.
func (a *agent) bid(ctx context.Context) { a.bidFor(ctx, "all") }

// win bids alone, so that each answer that it loses is a winner's.
func (a *agent) win(ctx context.Context) { a.bidFor(ctx, name) }

func (a *agent) bidFor(ctx context.Context, group string) {
	for n := 1; !a.stopped.Load(); n++ {
		task := fmt.Sprint("task/", group, "/", n)
		if must(a.First(ctx, task, []byte(name))) {
			say("won", task)
		}
		say("bid", task)
		time.Sleep(pause)
	}
}

func (a *agent) count(ctx context.Context) {
	for n := 1; !a.stopped.Load(); n++ {
		must(a.Publish(ctx, client.Message{Topic: "log/" + name, Payload: fmt.Append(nil, n), QoS: 1}))
		say("sent", n)
		time.Sleep(pause)
	}
}

func (a *agent) listen(ctx context.Context) {
	must(a.Subscribe(ctx, "log/+", func(_ context.Context, m *client.Delivery) error {
		say("heard", m.Topic, string(m.Payload))
		return nil
	}, client.OnGap(func() { say("gap") })))
}

func (a *agent) register(ctx context.Context) {
	owned := must(a.Own(ctx, "agents/"+name, []byte("starting")))
	check(owned.Set(ctx, []byte("ready")))
}

// watch reports changes. After each, it reads a value that always exists and that it also watches.
func (a *agent) watch(ctx context.Context) {
	for _, filter := range []string{"agents/#", "$foxmq/holder/#", "$foxmq/presence/ghost"} {
		w := must(a.Watch(ctx, filter))
		go func() {
			for {
				if change := must(w.Next(ctx)); change.Topic != "" {
					say("sees", change.Topic, string(change.Payload))
					say("got", string(must(a.Get(ctx, "agents/judge")).Payload))
				}
			}
		}()
	}
}

// postpone is a watchdog: the cluster publishes its alarm after a minute of silence.
func (a *agent) postpone(ctx context.Context) {
	for {
		must(a.Publish(ctx, client.Message{
			Topic: "alarm", Payload: []byte(name), QoS: 1, Delay: time.Minute, Timer: name,
		}))
		say("postponed")
		time.Sleep(pause)
	}
}

// lead competes with the other agents for a name.
func (a *agent) lead(ctx context.Context) { a.hold(ctx, "leader", "leads", "resigns") }

// guard claims a name of its own, so that each fault hits a holder in each language.
func (a *agent) guard(ctx context.Context) { a.hold(ctx, "post/"+name, "guards", "pauses") }

// hold publishes its token for as long as it holds a name.
func (a *agent) hold(ctx context.Context, claimed, holds, stops string) {
	check(a.Hold(ctx, claimed, func(ctx context.Context, claim *client.Claim) error {
		order := client.Message{Topic: "orders/" + claimed, Payload: fmt.Append(nil, claim.Token()), QoS: 1}
		for ctx.Err() == nil {
			say(holds, claim.Token())
			_, _ = claim.Publish(ctx, order) // it fails when the claim has ended
			pace.Sleep(ctx, pause)
		}
		say(stops)
		return ctx.Err()
	}))
}

// toil takes a job that lasts until the agent is told to stop.
func (a *agent) toil(ctx context.Context) {
	must(a.Work(ctx, "long", func(_ context.Context, job *client.Delivery) error {
		say("toils", job.Topic)
		for !a.stopped.Load() {
			time.Sleep(pause)
		}
		return nil
	}))
}

// work blocks for as many milliseconds as a job says.
func (a *agent) work(ctx context.Context) {
	must(a.Work(ctx, "jobs", func(ctx context.Context, job *client.Delivery) error {
		milliseconds, err := strconv.Atoi(string(job.Payload))
		if err != nil {
			return err
		}
		say("began", job.Topic)
		time.Sleep(time.Duration(milliseconds) * time.Millisecond)

		result := client.Message{Topic: "results/" + job.Topic, Payload: []byte(name), QoS: 1, Retain: true}
		_, err = a.Publish(ctx, result)
		return err
	}))
}
