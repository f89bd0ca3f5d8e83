package lives

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// replaceDisks gives one member after another a new disk, as soon as the cluster can do without it.
func (s *storm) replaceDisks() {
	for _, h := range shuffled(s.rng, s.present()) {
		s.awaitSpare(h)

		s.forgot.Store(h.number, true)
		f := &fault{s, s.newRand(), []*host{h}, between(s.rng, 0, pick(s.rng, 0, 3*time.Second))}
		f.strike(wipeFault)
		s.count(replacedDisks)
	}
}

// awaitSpare waits until any member says that the cluster can do without a host.
func (s *storm) awaitSpare(h *host) {
	s.await(fmt.Sprint("the cluster can do without ", h), 2*readyWithin, func() error {
		out, err := pick(s.rng, s.present()...).request(fmt.Sprint("GET /v1/spare?without=", h.number), nil)
		if err != nil {
			return err
		}

		var answer inspect.Spare
		s.check(json.Unmarshal(out, &answer))
		if !answer.Spare {
			return fmt.Errorf("%+v", answer.Obstacles)
		}
		return nil
	})
}
