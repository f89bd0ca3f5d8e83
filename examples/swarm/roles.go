package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log"
	"math/big"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
)

// campaign waits in line, and then leads as long as the connection lasts.
func campaign(c *connection) error {
	if err := c.claim("leader"); err != nil {
		return err
	}
	if err := c.subscribe("$foxmq/holder/leader"); err != nil {
		return err
	}

	for {
		m, err := c.receive()
		if err != nil {
			return err
		}

		var notice struct{ State, Holder string }
		_ = json.Unmarshal(m.Payload, &notice) // the payload is empty while nobody leads
		if m.Topic == "$foxmq/holder/leader" {
			fmt.Println("the leader is", cmp.Or(notice.Holder, "nobody"))
		} else if notice.State == "held" {
			fmt.Println("I lead")
			defer fmt.Println("I no longer lead") // stop the leader's work here
		}
	}
}

// bid bids for one task after another. Each has one winner, who knows it even if its connection
// broke during the bid.
func bid(a *agent, tasks int) error {
	for task := 1; task <= tasks; task++ {
		won, err := a.publish(fmt.Sprintf("$foxmq/first/task/%d/winner", task), a.name)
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
func work(c *connection) error {
	// The first worker creates the queue: one job at a time for each worker, and a rest after a
	// failure.
	err := c.subscribe("$queue/jobs/jobs/#",
		property("foxmq-queue-prefetch", "1"),
		property("foxmq-queue-backoff", "1"))
	if err != nil {
		return err
	}

	for {
		job, err := c.receive()
		if err != nil {
			return err
		}
		if err := square(c, job); err != nil {
			return err
		}
	}
}

func square(c *connection, job *paho.Publish) error {
	n, ok := new(big.Int).SetString(string(job.Payload), 10)
	if !ok {
		log.Println(job.Topic, "is not an integer")
		return c.acknowledge(job, packets.PubackUnspecifiedError)
	}
	n.Mul(n, n)
	time.Sleep(200 * time.Millisecond) // stands for the work

	topic := strings.Replace(job.Topic, "jobs", "results", 1)
	if _, err := c.publish(paho.Publish{Topic: topic, Payload: []byte(n.String()), Retain: true}); err != nil {
		return err
	}
	fmt.Println("finished", job.Topic)

	// Acknowledge last. A job may then be done twice, but is never lost.
	return c.acknowledge(job, packets.PubackSuccess)
}

// postponeAlarm postpones an alarm again and again. If the agent hangs or dies, the cluster
// publishes it.
func postponeAlarm(a *agent, seconds int) error {
	for {
		_, err := a.publish("alarm", a.name+" is silent",
			property("foxmq-delay", fmt.Sprintf("%ds", seconds)),
			property("foxmq-timer", "watchdog/"+a.name))
		if err != nil {
			return err
		}

		fmt.Println("alive")
		time.Sleep(time.Second)
	}
}
