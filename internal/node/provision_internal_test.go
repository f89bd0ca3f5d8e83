package node

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/liveness"
)

func TestWhenAStartingNodeServesClients(t *testing.T) {
	restarted := func(f *basicFacts) {
		f.start = startFacts{patienceOver: true, hasState: true}
		f.driver.Founding = false
		f.driver.Absent = nil
	}
	meetsPeer := func(f *basicFacts) {
		f.connected++
		f.driver.Peers[f.connected].Connected = true
	}

	// Each case changes the facts of a new member of four, which has met no peer.
	for name, c := range map[string]struct {
		change func(*basicFacts)
		want   Provision
	}{
		"new":             {func(*basicFacts) {}, ProvisionByFiles},
		"just started":    {func(f *basicFacts) { f.start.patienceOver = false }, NoProvision},
		"history file":    {func(f *basicFacts) { f.start.isNew = false }, NoProvision},
		"silent peer":     {meetsPeer, NoProvision},
		"peer with data":  {func(f *basicFacts) { meetsPeer(f); f.driver.Founding = false }, ProvisionRevoked},
		"wiped peer":      {func(f *basicFacts) { f.start.peerLostData = true }, ProvisionRevoked},
		"own events":      {func(f *basicFacts) { f.connected = 3; f.driver.Memory = driver.Forgotten }, ProvisionRevoked},
		"three new nodes": {func(f *basicFacts) { meetsPeer(f); meetsPeer(f); f.driver.Absent = []int{3} }, ProvisionByFiles},
		"just founded":    {func(f *basicFacts) { f.connected = 3; f.driver = &driver.Status{} }, NoProvision},

		"restarted":      {restarted, ProvisionByState},
		"with a quorum":  {func(f *basicFacts) { restarted(f); f.connected = 2 }, NoProvision},
		"in recovery":    {func(f *basicFacts) { restarted(f); f.connected = 2; f.start.recovers = true }, ProvisionByState},
		"unusable state": {func(f *basicFacts) { restarted(f); f.refusal = "outvoted" }, NoProvision},
	} {
		f := basicFacts{
			driver:  &driver.Status{Founding: true, Absent: []int{1, 2, 3}, Peers: make([]driver.PeerStatus, 4)},
			verdict: &liveness.Verdict{}, members: 4, needed: 3,
			start: startFacts{patienceOver: true, isNew: true, mayFound: true},
		}
		c.change(&f)

		a := f.abilities()
		serves := c.want == ProvisionByFiles || c.want == ProvisionByState
		if a.provision != c.want || a.stalled != serves {
			t.Errorf("%s: the provision is %d, want %d; stalled: %v", name, a.provision, c.want, a.stalled)
		}
	}
}

func TestALoneNodeThatStartsWithAFullDiskDispatchesLocally(t *testing.T) {
	for _, dispatches := range []bool{false, true} {
		f := basicFacts{
			driver: &driver.Status{State: driver.Observing}, verdict: &liveness.Verdict{},
			members: 1, needed: 1, diskErr: new("no space left on device"), dispatches: dispatches,
		}
		if a := f.abilities(); a.stalled != dispatches || !a.admits {
			t.Errorf("with local dispatch %v: %+v", dispatches, a)
		}
	}
}
