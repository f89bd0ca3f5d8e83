package compare

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// queue is what a player knows of its script's work queue, which is named "~" and collects work/#.
type queue struct {
	state    queueState
	failures map[string]int  // by payload; it may count some that the broker does not
	blamed   map[string]bool // the jobs that were the oldest when a worker with foxmq-job crashed
}

// queueState is what the admin API says of a queue.
type queueState struct {
	MaxAttempts int `json:"max_attempts"`
	Members     int `json:"members"`
	Waiting     int `json:"waiting"`
	Resting     int `json:"resting"`
	InFlight    int `json:"in_flight"`
	Dead        int `json:"dead"`
	Dropped     int `json:"dropped"`
}

func (p *player) queuePath() string { return "/v1/queues/" + string(p.space) }

func (m message) isJob() bool { return strings.HasPrefix(m.topic, "work/") }

// noteCrash notes the end of a connection that has not acknowledged some messages.
func (q *queue) noteCrash(c *connection) {
	i := slices.IndexFunc(c.held, func(ack heldAck) bool { return ack.of.isJob() })
	if i < 0 {
		return
	}

	oldest := c.held[i].of
	q.failures[oldest.payload]++
	if c.details || strings.Contains(oldest.properties, "foxmq-attempt") {
		q.blamed[oldest.payload] = true
	}
}

// work finishes or rejects held messages, including those that arrive meanwhile. It takes one at a
// time, because who gets the next job depends on how acknowledgements are batched.
func (p *player) work(c *connection, s step) {
	for range max(s.number("count"), 1) {
		if len(c.held) == 0 || c.closed {
			return
		}

		i := 0
		if s.has("backwards") {
			i = len(c.held) - 1
		}
		ack := c.held[i]
		c.held = slices.Delete(c.held, i, i+1)

		if puback, ok := ack.Packet.(*mqtt.Puback); ok && s.verb == "reject" {
			puback.Code = mqtt.UnspecifiedError
			p.queue.failures[ack.of.payload]++
		}
		c.acknowledge(ack.Packet)
		p.settleFully()
	}
}

// awaitQueue waits for what a queue does by itself: it ends the rests of failed jobs, and finishes
// jobs at QoS 0. The queue's state then goes into an inbox, so that it is compared too.
func (p *player) awaitQueue() {
	atRest := kit.Comes(*patience, func() bool {
		if p.failure != nil || !p.readQueue() {
			return true
		}

		state := p.queue.state
		p.inbox("the queue").answers = []string{fmt.Sprintf("%+v", state)}
		held := p.heldJobs()
		p.settle()
		return state.Resting == 0 && state.InFlight <= held
	})

	if !atRest {
		p.failure = fmt.Errorf("the queue does not come to rest: %+v", p.queue.state)
	}
}

func (p *player) readQueue() (exists bool) {
	var status int
	status, p.failure = p.broker.call(http.MethodGet, p.queuePath(), nil, &p.queue.state)
	return status == http.StatusOK
}

func (p *player) heldJobs() (count int) {
	for _, c := range p.clients {
		for _, ack := range c.held {
			if ack.of.isJob() {
				count++
			}
		}
	}
	return count
}
