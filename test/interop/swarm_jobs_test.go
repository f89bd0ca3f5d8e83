package interop

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// addJobs publishes more jobs than the workers take at once.
func (s *swarm) addJobs() {
	c := kit.Dial(s.t, s.witness.MQTT, client.Options{})
	defer c.Close()

	for range 8 {
		s.jobs++
		kit.Publish(s.t, c, fmt.Sprint("jobs/", s.jobs), strconv.Itoa(s.jobs), 1, false)
	}
}

// checkJobs checks that all jobs get their results.
func (s *swarm) checkJobs() {
	var queue queueRow
	s.await("the last job", func() bool {
		queue = s.queue("jobs")
		return queue.Waiting+queue.InFlight == 0
	})
	s.t.Logf("%d jobs, %d rejections", s.jobs, s.rejected.Load())
	if queue.Dead > 0 {
		s.t.Errorf("%d good jobs are dead letters", queue.Dead)
	}
	if s.rejected.Load() == 0 {
		s.t.Error("the broken worker has had no job")
	}

	want := map[string]string{}
	for job := 1; job <= s.jobs; job++ {
		want[strconv.Itoa(job)] = strconv.Itoa(job * job)
	}
	if got := s.retained("results/"); !maps.Equal(got, want) {
		s.t.Errorf("%d jobs have the results %v", s.jobs, got)
	}
}

// startBrokenWorker starts a worker that rejects every job at once, and always comes back.
func (s *swarm) startBrokenWorker() {
	var worker sync.WaitGroup
	s.t.Cleanup(worker.Wait)
	worker.Go(func() {
		for i := 0; s.t.Context().Err() == nil; i++ {
			s.rejectJobs(s.Nodes[2+i%2].MQTT)
			time.Sleep(100 * time.Millisecond)
		}
	})
}

func (s *swarm) rejectJobs(addr string) {
	peer, _, err := kit.Enter(addr, &mqtt.Connect{ClientID: "broken", CleanStart: true})
	if err != nil {
		return
	}
	defer peer.Close()
	stop := context.AfterFunc(s.t.Context(), func() { peer.Close() })
	defer stop()

	err = peer.Send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "$queue/jobs", QoS: 1}}})
	for err == nil {
		var packet mqtt.Packet
		packet, err = peer.Next()
		if job, ok := packet.(*mqtt.Publish); ok {
			s.rejected.Add(1)
			err = peer.Send(&mqtt.Puback{PacketID: job.PacketID, Code: mqtt.UnspecifiedError})
		}
	}
}
