package lives

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/chaos/agents"
)

// One of ruledEvery lives has a trust.toml, and one of requireEvery of those sets require-trust.
const (
	ruledEvery   = 5
	requireEvery = 3
)

// editionsPerStorm is how often the file changes at most while a storm lasts.
const editionsPerStorm = 8

// ordinaryScopes allow what the ordinary clients do, on every named node.
var ordinaryScopes = []trust.Scope{
	{
		Users:   []string{""},
		Nodes:   []string{"*"},
		Clients: []string{"set*", "agents/*"},
		Publish: []string{
			"life/#", "$to/#", "agents/#", "owned/#", "devices/#", "readings/+", "scarce/#",
			"load/#", "proven", "alive", "will", "radio/#",
		},
		Take: []string{"$queue/+", "$share/+/life/#", "$share/+/radio/#", "$foxmq/claim/#"},
	},
	{
		Users:   []string{agents.TellerPrefix + "*"},
		Nodes:   []string{"*"},
		Clients: []string{"agents/*"},
		Publish: []string{"agents/+/bank/+"},
	},
	{Users: []string{doorUser + "*"}, Nodes: []string{"*"}}, // topics would hide a fault of their permissions
}

// edition is one version of trust.toml. It never changes.
type edition struct {
	text           []byte
	digest         string
	off            bool
	administrators []*host
	probe          probeRights
}

// steward is the operator who keeps trust.toml. It has its own random numbers, so a seed draws the
// same cluster and storms with and without it. A nil steward is that of a life without the file.
type steward struct {
	life *life

	mu       sync.Mutex
	rng      *rand.Rand   // guarded by mu
	members  []*host      // all that have a name, also future and past ones; guarded by mu
	invited  []trust.Node // guarded by mu
	editions []*edition   // the first stands for no rules; guarded by mu
	seen     map[int]bool // the editions with rules that a node has had in force; guarded by mu
}

// appointSteward gives the present members their first file.
func (l *life) appointSteward() {
	l.steward = &steward{
		life:     l,
		rng:      rand.New(rand.NewPCG(l.seed, 2)),
		editions: []*edition{{off: true}},
		seen:     map[int]bool{},
	}
	l.steward.nameMembers(l.present())
}

// ruleOldSessions brings rules to an upgraded cluster whose sessions may have no recorded user. These
// lose their connections and wills, so the clients finish first. The sleeper must keep its backlog.
func (l *life) ruleOldSessions() {
	if !l.ruled || l.steward != nil {
		return
	}

	c := l.clients
	c.drain()
	c.judgeAgents()
	c.fleet.running.Wait()
	l.appointSteward()
	c.finish()
}

// nameMembers puts rules in force that name these members too.
func (s *steward) nameMembers(hosts []*host) {
	if s == nil {
		return
	}

	s.mu.Lock()
	for _, h := range hosts {
		s.life.check(os.MkdirAll(h.dir, 0o700))
		if !slices.Contains(s.members, h) {
			s.members = append(s.members, h)
		}
	}
	s.mu.Unlock()
	s.enact()
}

// nameInvitation puts rules in force that name the followers with this token too.
func (s *steward) nameInvitation(encoded string) {
	if s == nil {
		return
	}
	token, err := follower.ParseToken(encoded)
	s.life.check(err)
	key := token.Invitation()

	s.mu.Lock()
	name := fmt.Sprint("invited", len(s.invited))
	s.invited = append(s.invited, trust.Node{Name: name, Fingerprint: trust.FingerprintOf(key[:])})
	s.mu.Unlock()
	s.enact()
}

// issue draws the next edition. It returns its number, and the members in the order of copying.
func (s *steward) issue(off bool) (number int, order []*host) {
	s.mu.Lock()
	defer s.mu.Unlock()
	number = len(s.editions)

	// Two editions that are off could not be told apart.
	wasOff := slices.ContainsFunc(s.editions[1:], func(e *edition) bool { return e.off })

	// A bridge needs two administrators to fail over.
	present := shuffled(s.rng, s.life.present())
	e := &edition{off: off && !wasOff, administrators: present[:min(2, max(1, len(present)-1))]}
	e.probe = drawProbeRights(s.rng, s.members)

	unique := trust.Scope{Users: []string{fmt.Sprint("edition", number)}}
	spec := trust.Spec{
		Off:    e.off,
		Nodes:  slices.Clone(s.invited),
		Scopes: append([]trust.Scope{unique, e.probe.scope()}, ordinaryScopes...),
	}
	for _, h := range s.members {
		spec.Nodes = append(spec.Nodes, trust.Node{
			Name:          h.name,
			Fingerprint:   trust.FingerprintOfKey(&h.key.PublicKey),
			Administrator: slices.Contains(e.administrators, h),
		})
	}
	rules, err := trust.New(spec)
	s.life.check(err)

	digest := rules.Digest()
	e.digest = hex.EncodeToString(digest[:16])
	e.text = trustfile.Format(rules)
	s.editions = append(s.editions, e)
	s.life.logf("edition %d (%s): off: %t, administrators: %v, probes: %+v",
		number, e.digest, e.off, e.administrators, e.probe)
	return number, shuffled(s.rng, s.members)
}

// since returns the editions from a number on.
func (s *steward) since(number int) []*edition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.editions[number:]
}

func (s *steward) latest() *edition {
	all := s.since(0)
	return all[len(all)-1]
}

// copyTo gives members the latest edition. It does so at rest, since a kill moves directories.
func (s *steward) copyTo(hosts ...*host) {
	s.life.atRest(func() {
		for _, h := range hosts {
			h.replaceTrust(s.latest().text)
		}
	})
}

// replaceTrust replaces the host's trust.toml, or removes it if the text is nil.
func (h *host) replaceTrust(text []byte) {
	path := filepath.Join(h.dir, trustfile.Name)
	if text == nil {
		h.life.check(os.RemoveAll(path))
		return
	}
	h.life.check(errors.Join(os.WriteFile(path+".new", text, 0o600), os.Rename(path+".new", path)))
}

// enact issues an edition, gives it to all members at once, and awaits it.
func (s *steward) enact() {
	if s == nil {
		return
	}
	number, members := s.issue(false)
	s.copyTo(members...)
	s.awaitEdition(number)
}

// awaitEdition waits until all nodes have this edition or a later one, if the cluster's level allows.
func (s *steward) awaitEdition(number int) {
	if s == nil || s.life.level < level.Trust {
		return
	}

	l := s.life
	l.awaitAll(fmt.Sprint("all nodes have edition ", number), l.nodes(), func(h *host) error {
		has, err := s.editionOn(h)
		if err == nil && has < number {
			err = fmt.Errorf("%s has edition %d", h, has)
		}
		return err
	})
}

// editionOn returns the number of the edition that a node has in force.
func (s *steward) editionOn(h *host) (int, error) {
	out, err := h.request("GET /v1/trust", nil)
	if err != nil {
		return 0, err
	}
	var report trustvote.Report
	s.life.check(json.Unmarshal(out, &report))
	if report.State == trustvote.Restored {
		return 0, fmt.Errorf("%s has restored rules, and waits for %s", h, report.WaitsFor)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	number := slices.IndexFunc(s.editions, func(e *edition) bool { return e.digest == report.Digest })
	if number < 0 {
		s.life.fatalf("%s has rules that nobody wrote: %+v", h, report)
	}
	if report.State == trustvote.Agreed && !s.seen[number] {
		s.seen[number] = true
		s.life.count(agreedEditions)
	}
	return number, nil
}

// keepChanging changes the file in the background, until stop is called.
func (s *steward) keepChanging() (stop func()) {
	if s == nil {
		return func() {}
	}
	s.mu.Lock()
	rng := splitRand(s.rng)
	s.mu.Unlock()

	ctx, cancel := context.WithCancel(s.life.ctx)
	var changing sync.WaitGroup
	changing.Go(func() {
		for i := 0; i < editionsPerStorm && ctx.Err() == nil; i++ {
			s.changeSlowly(ctx, rng)
		}
	})
	return func() {
		cancel()
		changing.Wait()
	}
}

// changeSlowly gives one member after the other a new edition. Some or all of them may first have a
// broken, an empty or no file. It hurries once ctx has ended.
func (s *steward) changeSlowly(ctx context.Context, rng *rand.Rand) {
	l := s.life
	if rng.IntN(4) == 0 {
		present := shuffled(rng, l.present())
		unlucky := present[:pick(rng, 1, len(present))]
		text := pick(rng, nil, []byte{}, []byte("off = tru"))
		l.logf("trust.toml of %v becomes %q; removed: %t", unlucky, text, text == nil)
		l.atRest(func() {
			for _, h := range unlucky {
				h.replaceTrust(text)
			}
		})
		pace.Sleep(ctx, between(rng, time.Second, 3*time.Second))
	}

	_, members := s.issue(rng.IntN(6) == 0)
	for _, h := range members {
		pace.Sleep(ctx, between(rng, 0, pick(rng, 0, time.Second)))
		s.copyTo(h)
	}

	pace.Sleep(ctx, between(rng, time.Second, 6*time.Second))
	s.copyTo(members...) // a kill may have put a directory back
}

// checkChanged fails the life unless rules have come in force, and have changed.
func (s *steward) checkChanged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.seen) < 2 {
		s.life.fatalf("only these editions of trust.toml were in force: %v", s.seen)
	}
}

// administrator returns a member that takes operators' commands, or soon will.
func (l *life) administrator() *host {
	if l.steward == nil {
		return l.present()[0]
	}
	return l.steward.latest().administrators[0]
}

// createQueue creates a queue for workers whom the rules do not allow that.
func (s *steward) createQueue(name string, settings map[string]any) {
	if s == nil {
		return
	}
	s.life.await("a queue is created", readyWithin, func() error {
		_, err := s.life.administrator().request("PUT /v1/queues/"+name, settings)
		return err
	})
}
