package packaging

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
)

// waitIn returns the place of the value of --wait in a hook's command.
func waitIn(hook []string) int { return slices.Index(hook, "--wait") + 1 }

func TestOnlyMembersOfFourOrMoreWaitBeforeTheyStop(t *testing.T) {
	for values, want := range map[string]time.Duration{
		"members=4":            2 * time.Minute,
		"stopWaitSeconds=null": 2 * time.Minute, // the values of an earlier release
		"stopWaitSeconds=3600": time.Hour,
		"stopWaitSeconds=0":    0,
		"members=3":            0,
		"maintenance=true":     0,
	} {
		var set appsv1.StatefulSet
		text := helm(t, "template", "foxmq", chart, "--show-only", "templates/nodes.yaml", "--set", values)
		decode(t, text, map[string]any{"apps/v1 StatefulSet foxmq": &set})
		pod := set.Spec.Template.Spec
		node := pod.Containers[0]

		if waits := node.Lifecycle != nil; waits != (want > 0) {
			t.Fatalf("%s: the pod waits: %t", values, waits)
		}
		if want == 0 {
			continue
		}

		hook := node.Lifecycle.PreStop.Exec.Command
		if wait, _ := time.ParseDuration(hook[waitIn(hook)]); wait != want {
			t.Errorf("%s: the hook is %v, want a wait of %v", values, hook, want)
		}
		if grace := time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second; grace < want+30*time.Second {
			t.Errorf("%s: the wait leaves the node too little of %v to stop", values, grace)
		}
		if slices.Contains(node.ReadinessProbe.Exec.Command, "--spare") {
			t.Errorf("%s: a member that the cluster needs gets no clients", values)
		}
	}
}

func TestFollowersStopAtOnce(t *testing.T) {
	text := helm(t, "template", "foxmq", chart, "--show-only", "templates/followers.yaml", "--set", "followers=1")
	if strings.Contains(string(text), "preStop") {
		t.Error("a follower has a hook")
	}
}

// TestPodsStopWhenTheClusterCanDoWithoutThem deletes the last pod while the first is down, as a
// rolling update does.
func TestPodsStopWhenTheClusterCanDoWithoutThem(t *testing.T) {
	p := newPods(t)
	p.start(t)

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	hook := func(wait string) *exec.Cmd {
		args := p.preStop(3)
		args[waitIn(args)] = wait
		return exec.CommandContext(ctx, "docker", args...)
	}
	wantNo := func(wait, reason string) {
		t.Helper()
		if out, err := hook(wait).CombinedOutput(); err == nil || !strings.Contains(string(out), reason) {
			t.Fatalf("the hook says %q (%v), want %q", out, err, reason)
		}
	}

	docker(t, "stop", p.container(0))
	wantNo("1s", "the quorum needs 3 members")

	waiting := hook("2m")
	must(t, waiting.Start())
	docker(t, "start", p.container(0))
	if err := waiting.Wait(); err != nil {
		t.Fatalf("the first pod is back, and the hook fails: %v", err)
	}

	// The last pod of an uninstall has no quorum to protect.
	docker(t, "stop", p.container(0), p.container(1), p.container(2))
	wantNo("24h", "0 others are ready")
}
