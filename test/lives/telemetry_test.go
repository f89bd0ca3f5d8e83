package lives

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// One of orderedEvery lives has no unordered topics.
const orderedEvery = 6

// channels are the last levels of the radios' topics. Only the first is in nearly every list.
var channels = []string{"pose", "scan", "mood"}

// telemetry is the part of a fleet that uses unordered topics: a radio on each node, and an operator
// who keeps changing the list. It has its own random numbers, so a seed draws the same cluster and
// storms with and without it.
type telemetry struct {
	*fleet
	radios  *radios
	listed  atomic.Bool // as far as the operator knows, the first channel is unordered
	listing sync.WaitGroup
}

func (f *fleet) startTelemetry(seeds *rand.Rand) {
	t := &telemetry{fleet: f, radios: f.life.newRadios(f.ctx)}
	f.telemetry = t

	rng := splitRand(seeds)
	t.listing.Go(func() { t.changeList(rng) })
	f.running.Go(func() { t.equipNodes(seeds) })
}

func (t *telemetry) topic(channel string) string { return "radio/" + t.name + "/" + channel }

// changeList sets one list after another. Faults and old programs make many attempts fail.
func (t *telemetry) changeList(rng *rand.Rand) {
	list := []string{"radio/#"}
	for again := true; again; again = t.awaitTurn() {
		if t.listed.Load() && rng.IntN(8) > 0 {
			continue
		}

		t.listed.Store(false) // a request that fails may still take effect
		if t.life.setUnordered(list...) != nil {
			continue
		}

		t.life.logf("the unordered topics are %q", list)
		t.life.count(unorderedLists)
		t.listed.Store(len(list) > 0)
		list = pick(rng, nil, []string{"radio/#"}, []string{"radio/+/pose"}, []string{"+/+/pose", t.topic("scan")})
	}
}

// equipNodes gives each node a radio, also those that join later.
func (t *telemetry) equipNodes(seeds *rand.Rand) {
	equipped := map[*host]bool{}
	for again := true; again; again = t.nextTurn() {
		for _, h := range t.life.nodes() {
			if !equipped[h] {
				equipped[h] = true
				rng := splitRand(seeds)
				t.running.Go(func() { t.keepRadio(h, rng) })
			}
		}
	}
}

// nextTurn waits for the next turn, and reports whether the fleet still runs.
func (t *telemetry) nextTurn() bool { return pace.Sleep(t.ctx, pace.Next(fleetTurn)) }

// keepRadio keeps a radio connected to a node. Half of them resume a persistent session, and then do
// not subscribe again.
func (t *telemetry) keepRadio(h *host, rng *rand.Rand) {
	persistent := mqtt.Connect{ClientID: t.name + "-radio-" + h.name, SessionExpiry: 60}
	connect := pick(rng, persistent, mqtt.Connect{CleanStart: true})

	filters := []string{t.topic(pick(rng, "+", "pose", "scan", "mood"))}
	if group := pick(rng, "", "turns", "turns", "foxmq-by-client.g", "foxmq-by-topic.g"); group != "" {
		filters = append(filters, "$share/"+group+"/"+t.topic("+"))
	}

	subscribed := false
	for again := true; again && slices.Contains(t.life.nodes(), h); again = t.nextTurn() {
		r := t.radios.connect(h, connect, filters...)
		subscribed = subscribed && r != nil && r.resumed
		if r == nil {
			continue
		}

		if !subscribed {
			r.subscribe()
		}
		t.operate(r, rng)
		r.raw.Close()
		subscribed = subscribed || r.subscribed()
	}
}

// operate publishes until the connection ends, or the radio leaves.
func (t *telemetry) operate(r *radio, rng *rand.Rand) {
	for t.nextTurn() && !r.gone.Load() {
		switch lot := rng.IntN(60); {
		case pace.Closed(t.retiring):
			for _, channel := range channels {
				r.send(t.topic(channel), 1, 0)
			}
		case lot == 0:
			return
		case lot < 8 && t.listed.Load() && !t.life.isScarce():
			t.burst(r, rng)
		case lot < 40:
			r.send(t.topic(pick(rng, channels...)), 1, 0)
		}
	}
}

// burst sends messages so close together that a change of their route could reverse them.
func (t *telemetry) burst(r *radio, rng *rand.Rand) {
	pace.Sleep(t.ctx, between(rng, 0, fleetTurn))
	for range 5 {
		r.send(t.topic(channels[0]), pick(rng, 1, 1, 8), pick(rng, 0, 0, 0, 500))
		pace.Sleep(t.ctx, between(rng, 0, t.life.network.delay))
	}
}

// isScarce reports whether a link is thin or a processor slow.
func (l *life) isScarce() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.scarcities) > 0
}

// awaitFlow waits until unordered messages flow between all nodes again. Since a new list makes the
// nodes announce their filters anew, it first tries those radios that the present list serves.
func (t *telemetry) awaitFlow() {
	l := t.life
	t.listing.Wait()

	if t.listed.Load() {
		t.awaitFlowAmong(func(r *radio) bool { return r.filters[0] == t.topic("+") || r.filters[0] == t.topic("pose") })
	}
	l.await("all channels are unordered", readyWithin, func() error { return l.setUnordered("radio/#") })
	t.awaitFlowAmong(func(*radio) bool { return true })
	t.awaitGroups()
}

// awaitGroups waits until all nodes serve all shared groups, and agree on who has each key.
func (t *telemetry) awaitGroups() {
	since := time.Now()
	t.life.await(fmt.Sprint("the groups of ", t.name, " are served"), readyWithin, func() error {
		connected := container.Map(t.life.nodes(), t.radios.on)
		if slices.Contains(connected, nil) {
			return errors.New("a node has no radio")
		}

		for _, r := range connected {
			for _, group := range r.filters[1:] {
				if err := t.radios.shares(group, connected, container.Map(channels, t.topic), since); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (t *telemetry) awaitFlowAmong(chosen func(*radio) bool) {
	since := time.Now()
	t.life.await(fmt.Sprint("the radios of ", t.name, " hear each other"), readyWithin, func() error {
		hosts := slices.DeleteFunc(t.life.nodes(), func(h *host) bool {
			r := t.radios.on(h)
			return r != nil && !chosen(r)
		})
		return t.radios.flows(hosts, since)
	})
}
