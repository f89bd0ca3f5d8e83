package clients

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// languages are also the names of the agents' users, and their client IDs.
var languages = []string{"go", "python", "javascript"}

var buildAgent sync.Once

// startAgents starts the agent of each language. agent/main.go describes the roles.
func (s *swarm) startAgents(roles ...string) {
	var servers []string
	for _, g := range s.gates {
		servers = append(servers, "mqtts://"+g.addr)
	}

	s.transcript = filepath.Join(s.t.TempDir(), "transcript")
	s.startPrograms(servers, "", roles...)
}

// startPrograms starts a program in each language, whose client ID is the language and the suffix.
func (s *swarm) startPrograms(servers []string, suffix string, roles ...string) {
	// Beside the daemon, the program lasts until all tests have ended.
	inGo := filepath.Join(filepath.Dir(cluster.Binary(s.t)), "agent")
	buildAgent.Do(func() { shell{t: s.t}.run("go", "build", "-o", inGo, "./agent") })
	commands := map[string][]string{
		"go":         {inGo},
		"python":     {python, "agent/agent.py"},
		"javascript": {"node", "agent/agent.js"},
	}

	// All append to one file, so their lines are in the order in which they were printed.
	out, err := os.OpenFile(s.transcript, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	kit.Must(s.t, err)
	defer out.Close()

	for language, command := range commands {
		cmd := exec.CommandContext(s.t.Context(), command[0], append(command[1:], roles...)...)
		cmd.Env = environment(
			"PYTHONPATH="+os.Getenv("PYTHONPATH")+":"+root+"/clients/python",
			"CLIENT_ID="+language+suffix,
			"SERVERS="+strings.Join(servers, ","), "PASSWORD="+password, "CA_FILE="+s.certificate)
		cmd.Stdout = out
		cmd.Stderr = s.t.Output()
		_, err := cmd.StdinPipe() // an agent ends with its input
		kit.Must(s.t, err)
		kit.Must(s.t, cmd.Start())
		s.t.Cleanup(func() { _ = cmd.Wait() })
	}
}

// report is a line that an agent has printed.
type report struct{ agent, event, detail string }

func (s *swarm) reports() (all []report) {
	for line := range strings.Lines(read(s.t, s.transcript)) {
		if line, complete := strings.CutSuffix(line, "\n"); complete {
			agent, rest, _ := strings.Cut(line, " ")
			event, detail, _ := strings.Cut(rest, " ")
			all = append(all, report{agent, event, detail})
		}
	}
	return all
}

// said returns the details of an agent's reports of one event.
func (s *swarm) said(agent, event string) (details []string) {
	for _, r := range s.reports() {
		if r.agent == agent && r.event == event {
			details = append(details, r.detail)
		}
	}
	return details
}

// awaitAll waits until each agent has reported each event at least once.
func (s *swarm) awaitAll(events ...string) {
	s.t.Helper()
	s.awaitSince(0, events...)
}

// awaitSince is awaitAll for the reports that follow the first n.
func (s *swarm) awaitSince(n int, events ...string) {
	s.t.Helper()
	s.await(func() error {
		seen := map[report]bool{}
		for _, r := range s.reports()[n:] {
			seen[report{agent: r.agent, event: r.event}] = true
		}

		for _, agent := range languages {
			for _, event := range events {
				if !seen[report{agent: agent, event: event}] {
					return fmt.Errorf("%s does not report %q", agent, event)
				}
			}
		}
		return nil
	})
}
