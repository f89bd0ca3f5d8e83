package clients

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// TestABrokenWorkerDoesNoHarm adds a worker that rejects each job at once. It is always ready while
// the agents are busy, so it could use up a job's attempts in a moment.
func TestABrokenWorkerDoesNoHarm(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 1)
	s.ask(s.witness, http.MethodPut, "/v1/queues/jobs", map[string]any{"filter": "jobs/#", "prefetch": 1}, nil)
	s.startAgents("work")
	s.await(s.noJobIsLeft)

	stop := s.startBrokenWorker()
	s.addJobs()
	s.addJobs()
	s.await(func() error {
		if queue := s.queue("jobs"); queue.Waiting+queue.InFlight > 0 {
			return fmt.Errorf("the queue has jobs left: %+v", queue)
		}
		return nil
	})

	if rejected := stop(); rejected == 0 {
		t.Error("the broken worker has had no job")
	}
	if results, dead := s.retained("results/#"), s.queue("jobs").Dead; len(results) != s.jobs || dead > 0 {
		t.Errorf("of %d jobs, %d are dead letters, and the results are %v", s.jobs, dead, results)
	}
}

func (s *swarm) startBrokenWorker() (stop func() (rejected int)) {
	c := s.connect("broken")
	c.Subscribe("$queue/jobs", 1)

	rejected := 0
	var worker sync.WaitGroup
	worker.Go(func() {
		for packet, err := c.Next(); err == nil; packet, err = c.Next() {
			if job, ok := packet.(*mqtt.Publish); ok {
				rejected++
				_ = c.Send(&mqtt.Puback{PacketID: job.PacketID, Code: mqtt.UnspecifiedError}) // Next notices a failure
			}
		}
	})

	return func() int {
		c.Close()
		worker.Wait()
		return rejected
	}
}
