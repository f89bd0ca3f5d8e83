package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	mathrand "math/rand/v2"
	"time"

	"github.com/eclipse/paho.golang/paho"
)

// onceWindow is how long the cluster remembers an ID.
const onceWindow = 2 * time.Minute

// agent has one connection at a time, and replaces it when it fails. It is for one goroutine.
type agent struct {
	name    string
	servers []string // the first one is in use
	current *connection
}

// run calls work until it succeeds or the cluster refuses it, each time with a connection to the
// next server. Work must use the methods of its connection, since the agent's hide a reconnect.
func (a *agent) run(work func(*connection) error) error {
	for {
		err := a.try(work)
		if err == nil || errors.Is(err, errRefused) {
			return err
		}

		log.Printf("%s leaves %s: %v", a.name, a.servers[0], err)
		a.servers = append(a.servers[1:], a.servers[0])

		// A swarm should not return all at once.
		time.Sleep(100*time.Millisecond + mathrand.N(400*time.Millisecond))
	}
}

func (a *agent) try(work func(*connection) error) (err error) {
	if a.current == nil {
		a.current, err = connect(a.servers[0], a.name)
		if err != nil {
			return err
		}
	}

	err = work(a.current)
	if err != nil {
		// Close only after the work has stopped, because this passes its claims on.
		a.current.close()
		a.current = nil
	}
	return err
}

// publish tries until a node answers, and reports whether the conditions held. All attempts have
// one random ID, so only one takes effect.
func (a *agent) publish(topic, payload string, instructions ...paho.UserProperty) (ok bool, err error) {
	instructions = append(instructions, property("foxmq-once", rand.Text()))
	m := paho.Publish{Topic: topic, Payload: []byte(payload), Properties: &paho.PublishProperties{User: instructions}}

	start := time.Now()
	err = a.run(func(c *connection) (err error) {
		ok, err = c.publish(m)
		return err
	})
	if err == nil && !ok && time.Since(start) > onceWindow {
		return false, fmt.Errorf("offline for too long to tell whether the message on %s took effect", topic)
	}
	return ok, err
}
