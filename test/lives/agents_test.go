package lives

import (
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/test/chaos/agents"
)

// swarm is the part of a set of clients that uses conditions, claims and timers. The sets of a life
// claim the same names, so lines must move and tokens must rise after a restore too.
type swarm struct {
	agents.Group
	calm      atomic.Bool // the faults are over, so no more connections fall silent
	finishing sync.WaitGroup
}

// startAgents starts the agents, unless they run already or the cluster's level is too low.
func (c *clients) startAgents() {
	l := c.life
	if c.swarm != nil || l.level < level.Shares {
		return
	}
	s := &swarm{Group: agents.Group{Root: "agents/" + c.name, Seed: c.load.Seed, Every: c.every}}
	s.Dial = func(ctx context.Context, lot int) (net.Conn, error) {
		link, err := l.dialNode(ctx, "tcp", strconv.Itoa(lot))
		if rng := rand.New(rand.NewPCG(s.Seed, uint64(lot))); err == nil && rng.IntN(3) == 0 {
			time.AfterFunc(between(rng, 0, 20*time.Second), func() {
				if !s.calm.Load() {
					link.(*conn).silent.Store(true)
				}
			})
		}
		return link, err
	}
	s.Reconnects = true
	s.Owners = true
	s.Dismiss = func(clientID string, lot int) {
		_ = l.askMember(lot, "DELETE /v1/clients/"+url.PathEscape(clientID), nil)
	}
	s.SetQuota = func(user string, retained, lot int) error {
		quota := map[string]int{"retained": retained}
		return l.askMember(lot, "PUT /v1/quotas", map[string]any{"user": user, "quota": quota})
	}
	l.steward.createQueue(s.Queue())
	c.swarm = s
	l.logf("the agents of %s start", c.name)
	s.Start()
}

// askMember calls a route on the member that a random number chooses.
func (l *life) askMember(lot int, route string, body any) error {
	members := l.present()
	_, err := members[lot%len(members)].request(route, body)
	return err
}

// finishAgents lets the agents finish their work in the background.
func (c *clients) finishAgents() {
	if s := c.swarm; s != nil {
		s.calm.Store(true)
		s.finishing.Go(func() { s.Finish() })
	}
}

// judgeAgents waits until the agents have finished, if they were told to, and judges their history.
func (c *clients) judgeAgents() {
	l, s := c.life, c.swarm
	if s == nil {
		return
	}
	s.finishing.Wait()
	h := s.Stop()
	c.swarm = nil
	h.Owned.SetBack = l.setBack

	// After a restore, only the time keeps tokens rising.
	floor := l.token
	if l.lostTimes && l.clocksApart() {
		floor = 0
	}

	ops := slices.Concat(slices.Collect(maps.Values(h.Ops))...)
	for _, op := range ops {
		l.token = max(l.token, op.Token)
	}
	l.logf("the agents of %s have done %d operations", c.name, len(ops))
	if faults := h.Check(floor, l.clockSkew()); len(faults) > 0 {
		text, err := json.Marshal(h)
		l.check(err)
		l.check(os.WriteFile(filepath.Join(l.dir, c.name+"-agents.json"), text, 0o600))
		l.describe()
		l.fatalf("%s, agents:\n%s", c.name, strings.Join(faults, "\n"))
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for what, count := range h.Counts {
		l.counts[what] += count
	}
}
