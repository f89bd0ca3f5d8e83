package clients

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/test/kit"
)

// watched are the filters of the role "watch".
var watched = []string{"agents/#", "$foxmq/holder/#", "$foxmq/presence/ghost"}

// startGhost connects a client that all watchers see: as present, as a holder and in the registry.
func (s *swarm) startGhost() *kit.Raw {
	ghost := s.connect("ghost")
	ghost.Expect("PUBACK", kit.Owned("agents/ghost", "ready", "connection"))
	ghost.Subscribe("$foxmq/claim/ghost", 0)
	ghost.Expect("PUBLISH")

	s.await(s.watchersAreRight)
	return ghost
}

func (s *swarm) awaitGhostGone() {
	s.await(func() error {
		for topic := range s.watchedState() {
			if strings.HasSuffix(topic, "/ghost") {
				return fmt.Errorf("the cluster still has %s", topic)
			}
		}
		return nil
	})
}

func (s *swarm) watchedState() map[string]string {
	state := map[string]string{}
	for _, filter := range watched {
		maps.Copy(state, s.retained(filter))
	}
	return state
}

// watchersAreRight checks that the changes which each agent has seen add up to the cluster's state.
func (s *swarm) watchersAreRight() error {
	want := s.watchedState()
	for _, agent := range languages {
		got := map[string]string{}
		for _, change := range s.said(agent, "sees") {
			topic, payload, _ := strings.Cut(change, " ")
			if payload == "" {
				delete(got, topic)
			} else {
				got[topic] = payload
			}
		}

		if !maps.Equal(got, want) {
			return fmt.Errorf("%s sees %v, but the cluster has %v", agent, got, want)
		}
	}
	return nil
}

// checkReads checks that a watch has never hidden a value from a read.
func (s *swarm) checkReads(agent string) {
	if got := slices.Compact(s.said(agent, "got")); !slices.Equal(got, []string{"ready"}) {
		s.t.Errorf("%s has read %q", agent, got)
	}
}

// allAreRegistered checks that each owned value has the payload that was set last.
func (s *swarm) allAreRegistered() error {
	registry := s.retained("agents/#")
	for _, agent := range languages {
		if got := registry["agents/"+agent]; got != "ready" {
			return fmt.Errorf("%s is registered as %q", agent, got)
		}
	}
	return nil
}
