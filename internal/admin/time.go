package admin

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// reportsTimeout is how long the members may take to report their clocks. It is shorter than the
	// time for which the state machine waits, so that a request that has ended was answered.
	reportsTimeout = 20 * time.Second
	reportsPoll    = 50 * time.Millisecond
)

// TimeSet is the answer to POST /v1/time.
type TimeSet struct {
	Time  time.Time `json:"time" jsonschema:"the consensus time afterwards"`
	Moved float64   `json:"moved_seconds" jsonschema:"negative if it has gone back; 0 if it was right"`
}

func (s *Server) timeRoutes() []route {
	return routesIf(s.cfg.Host != nil,
		operation("POST /v1/time", tokens.Administrator,
			"Set consensus time to the members' system clocks, even if it has to go back", s.setTime),
	)
}

// timeState is what setTime reads of the state machine.
type timeState struct {
	now, shift int64
	waits      bool // the members' reports, or the step, have yet to come
}

func (s *Server) readTime() (t timeState, _ error) {
	err := s.cfg.Host.Do(func(m *replica.Machine) {
		t.now = m.ConsensusTime()
		t.shift = m.ConsensusTime() - m.Time()
		t.waits = m.Corrections().Asked() != 0 || m.Corrections().Pending()
	})
	return t, err
}

func (s *Server) setTime(ctx context.Context, _ *none) (TimeSet, error) {
	var before timeState
	err := orderChange(ctx, func(ctx context.Context) (err error) {
		if before, err = s.readTime(); err != nil {
			return err
		}
		_, err = s.orderIfSupported(ctx, level.TimeSteps, &command.SetTime{})
		return err
	})
	if err != nil {
		return TimeSet{}, err
	}

	allowWait(ctx, reportsTimeout)
	ctx, cancel := context.WithTimeout(ctx, reportsTimeout)
	defer cancel()
	for pace.Sleep(ctx, reportsPoll) {
		after, err := s.readTime()
		if err != nil {
			return TimeSet{}, err
		}
		if !after.waits {
			moved := time.Duration(after.shift - before.shift)
			return TimeSet{Time: time.Unix(0, after.now).UTC(), Moved: moved.Seconds()}, nil
		}
	}
	return TimeSet{}, unavailable("too few members have answered alike; start all members, and correct their clocks")
}
