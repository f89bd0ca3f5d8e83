package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/foxmq/foxmq/client"
)

// campaign waits in line and then leads. It pauses while it has no connection.
func (a *agent) campaign(ctx context.Context) error {
	holders, err := a.Watch(ctx, "$foxmq/holder/leader")
	if err != nil {
		return err
	}
	go announce(ctx, holders)

	return a.HoldAs(ctx, "leader", a.name, func(ctx context.Context, _ *client.Claim) error {
		fmt.Println("I lead")
		<-ctx.Done() // stands for the work
		fmt.Println("I no longer lead")
		return ctx.Err()
	})
}

func announce(ctx context.Context, holders *client.Watcher) {
	for {
		change, err := holders.Next(ctx)
		if err != nil {
			return
		}
		if change.Synced {
			continue
		}

		var notice struct{ Holder string }
		_ = json.Unmarshal(change.Payload, &notice) // the payload is empty while nobody leads
		fmt.Println("the leader is", cmp.Or(notice.Holder, "nobody"))
	}
}

// bid bids for one task after another. Each has one winner, who knows it even if its connection
// broke during the bid.
func (a *agent) bid(ctx context.Context) error {
	for task := 1; task <= cmp.Or(a.number, 100); task++ {
		won, err := a.First(ctx, fmt.Sprintf("task/%d/winner", task), []byte(a.name))
		if err != nil {
			return err
		}

		if won {
			fmt.Println("won task", task)
			time.Sleep(500 * time.Millisecond) // stands for the work
		} else {
			fmt.Println("lost task", task)
		}
	}
	return nil
}

// work takes numbers from the queue of jobs/ID, and retains their squares on results/ID.
func (a *agent) work(ctx context.Context) error {
	// The first worker creates the queue, in which a job rests after a failure.
	worker, err := a.Work(ctx, "jobs/jobs/#", a.square, client.QueueSetting("backoff", 1))
	if err != nil {
		return err
	}

	context.AfterFunc(ctx, worker.Close)
	<-worker.Done()
	return worker.Err()
}

func (a *agent) square(ctx context.Context, job *client.Delivery) error {
	n, ok := new(big.Int).SetString(string(job.Payload), 10)
	if !ok {
		return fmt.Errorf("%s is not an integer", job.Topic)
	}
	n.Mul(n, n)
	time.Sleep(200 * time.Millisecond) // stands for the work

	topic := strings.Replace(job.Topic, "jobs", "results", 1)
	_, err := a.Publish(ctx, client.Message{Topic: topic, Payload: []byte(n.String()), QoS: 1, Retain: true})
	if err == nil {
		fmt.Println("finished", job.Topic)
	}
	return err
}

// postponeAlarm postpones an alarm again and again. If the agent hangs or dies, the cluster
// publishes it.
func (a *agent) postponeAlarm(ctx context.Context) error {
	alarm := client.Message{
		Topic:   "alarm",
		Payload: []byte(a.name + " is silent"),
		QoS:     1,
		Delay:   time.Duration(cmp.Or(a.number, 30)) * time.Second, // long enough to leave a node that is cut off
		Timer:   "watchdog/" + a.name,
	}

	for {
		if _, err := a.Publish(ctx, alarm); err != nil {
			return err
		}
		fmt.Println("alive")
		time.Sleep(time.Second)
	}
}
