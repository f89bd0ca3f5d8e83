//go:build unix

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap/zapcore"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

// against runs a client command against a node, and returns its exit code with all that it prints.
func against(ctx context.Context, n *singlenode.Node, command string, args ...string) (code int, printed string) {
	var b bytes.Buffer
	out := zapcore.Lock(zapcore.AddSync(&b))
	code = run(ctx, append([]string{command, "--server", n.Addr}, args...), stdio{strings.NewReader(""), out, out})
	return code, b.String()
}

// expecting returns a function that runs a command, checks its exit code and a part of what it
// prints, and returns all that it prints.
func expecting(t *testing.T, n *singlenode.Node) func(code int, text, command string, args ...string) string {
	return func(code int, text, command string, args ...string) string {
		t.Helper()
		got, printed := against(kit.Context(t), n, command, args...)
		if got != code || !strings.Contains(printed, text) {
			t.Errorf("foxmq %s %q: exit %d with %q, want %d with %q", command, args, got, printed, code, text)
		}
		return printed
	}
}

func TestAgreementCommands(t *testing.T) {
	expect := expecting(t, singlenode.StartRisen(t))
	expect(exit.Unmet, "nothing is retained", "get", "a")
	version, _, _ := strings.Cut(expect(exit.OK, "", "pub", "a", "one", "--first", "--order", "-i", "x y"), " ")
	expect(exit.Unmet, "version "+version+" is retained", "pub", "a", "two", "--first")

	// The winner's version is not the loser's position.
	expect(exit.Unmet, "- -\n", "pub", "a", "two", "--first", "--order")
	expect(exit.OK, version+" ", "get", "a", "--order")
	expect(exit.OK, "one", "get", "a", "-W", "0")
	expect(exit.OK, `- "x y" one`, "get", "a", "--sender")
	expect(exit.OK, `"sender_user":"","sender_client":"x y"`, "sub", "a", "--sender", "--json", "-C", "1")
	for _, note := range []string{"", "not published again"} {
		expect(exit.OK, note, "pub", "a", "three", "-r", "--if", version, "--once", "id", "-i", "same")
	}
	expect(exit.Unmet, "does not hold", "pub", "a", "four", "-r", "--if", version)
	expect(exit.Failed, "want absent", "pub", "a", "four", "-r", "--if", "")
	expect(exit.Failed, "needs a message", "pub", "b", "-n", "--first")
	expect(exit.Failed, "MQTT 5", "pub", "a", "four", "--first", "-V", "311")
	expect(exit.Usage, "--once is empty", "pub", "a", "four", "--once", "")
	expect(exit.Usage, "every publisher would win", "pub", "c", "four", "--first", "--delay", "1s")
	expect(exit.Usage, "--at", "pub", "a", "four", "--at", "noon")
	expect(exit.OK, "", "pub", "b", "never", "--at", time.Now().Add(time.Hour).Format(time.RFC3339),
		"--timer", "t", "-i", "same")
	expect(exit.OK, "", "pub", "b", "--cancel", "t", "-i", "same")
	expect(exit.OK, "", "pub", "b", "late", "-r", "--delay", "50ms")
	expect(exit.OK, "late", "sub", "b", "-C", "1")
	expect(exit.OK, "a three\nb late\n", "get", "#", "-v")
	expect(exit.Usage, "reading a claim would take it", "get", "$foxmq/claim/a")

	expect(exit.Usage, "cannot resume a session", "get", "a", "-c", "-i", "kept")
	expect(exit.Usage, "cannot resume a session", "claim", "lock", "-c", "-i", "kept", "--", "true")
	expect(exit.Usage, "NAME -- COMMAND", "claim", "lock", "true")
	expect(exit.Failed, "not found", "claim", "lock", "--", "no-such-program")
	expect(exit.OK, "", "claim", "lock", "-W", "3600", "--", "true")
	expect(exit.Usage, "--timeout", "claim", "lock", "-W", "-1s", "--", "true")
	expect(128+9, "killed", "claim", "lock", "--", "sh", "-c", "kill -9 $$")
	expect(42, "lock 1", "claim", "lock", "--", "sh", "-c", "echo $FOXMQ_CLAIM_NAME $FOXMQ_CLAIM_TOKEN; exit 42")
}

// "Not authorized" alone would mislead a user who may publish to the topic.
func TestARefusedConditionIsExplained(t *testing.T) {
	nodes := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		o.Hooks = []foxmq.Hooks{{Authenticate: func(context.Context, *foxmq.Login) (*foxmq.Grant, error) {
			return &foxmq.Grant{Rules: []foxmq.Rule{{Allow: true, Publish: true, Filter: "a"}}}, nil
		}}}
	})
	code, printed := against(kit.Context(t), &singlenode.Node{Addr: nodes.Addr(0)}, "pub", "a", "x", "--first")
	if code != exit.Failed || !strings.Contains(printed, "needs the right to subscribe") {
		t.Errorf("exit %d, %q", code, printed)
	}
}

func TestALostClaimEndsItsCommand(t *testing.T) {
	t.Parallel()
	n, file := singlenode.StartRisen(t), filepath.Join(t.TempDir(), "started")
	ended := make(chan int)
	go func() {
		// The inner shell ignores SIGTERM and holds the output open, so the command returns only if
		// the whole group is killed.
		code, _ := against(kit.Context(t), n, "claim", "lock", "--", "sh",
			"-c", `(trap "" TERM; touch "$0"; sleep 3600) & wait`, file)
		ended <- code
	}()
	kit.Await(t, "the command runs", func() bool { _, err := os.Stat(file); return err == nil })
	if code, printed := against(kit.Context(t), n, "claim", "lock", "-W", "100ms", "--", "true"); code != exit.Timeout {
		t.Errorf("a second holder: exit %d, %q", code, printed)
	}
	n.End()
	if code := <-ended; code != exit.Lost {
		t.Errorf("exit %d", code)
	}
}

// A script takes the exit code 0 for a won bid, a value that was read, or a command that has run.
func TestInterruptedCommandsFail(t *testing.T) {
	t.Parallel()
	n, file := singlenode.StartRisen(t), filepath.Join(t.TempDir(), "started")
	ctx, interrupt := context.WithCancel(kit.Context(t))
	defer interrupt()
	ended := make(chan int)
	go func() {
		code, _ := against(ctx, n, "claim", "lock", "--", "sh", "-c", `touch "$0"; sleep 3600`, file)
		ended <- code
	}()
	kit.Await(t, "the command runs", func() bool { _, err := os.Stat(file); return err == nil })
	interrupt()
	if code := <-ended; code != 128+15 {
		t.Errorf("foxmq claim with a running command: exit %d", code)
	}
	for _, args := range [][]string{{"pub", "a", "x", "--first"}, {"get", "a"}, {"claim", "lock", "--", "true"}} {
		if code, printed := against(ctx, n, args[0], args[1:]...); code != exit.Failed {
			t.Errorf("foxmq %q: exit %d, %q", args, code, printed)
		}
	}
}

// claimInChild runs foxmq claim with a script in a process of its own, to which the script can
// send signals without disturbing other tests. The code is -1 if one of them has ended that process.
func claimInChild(t *testing.T, n *singlenode.Node, script string) (code int, printed string) {
	holder := exec.CommandContext(kit.Context(t), os.Args[0], "claim", "lock", "--server", n.Addr,
		"--", "sh", "-c", script)
	holder.Env = append(os.Environ(), "TEST_FOXMQ_ROLE=foxmq")
	out, err := holder.CombinedOutput()
	return holder.ProcessState.ExitCode(), fmt.Sprint(string(out), err)
}

func TestAHangUpStopsTheCommand(t *testing.T) {
	t.Parallel()

	// Under nohup the child would ignore the signal too, unless this process handles it.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)

	code, printed := claimInChild(t, singlenode.StartRisen(t), "kill -HUP $PPID; exec sleep 3600")
	if code != 128+15 {
		t.Errorf("exit %d, %q", code, printed)
	}
}

func TestClaimOutlivesItsCommandOnQuitAndRepeatedTerm(t *testing.T) {
	t.Parallel()
	n := singlenode.StartRisen(t)
	for script, want := range map[string]int{
		"kill -QUIT $PPID; exec sleep 3600":                                           128 + 15,
		`trap "" TERM; kill -TERM $PPID; sleep .2; kill -TERM $PPID; exec sleep 3600`: 128 + 9,
	} {
		if code, printed := claimInChild(t, n, script); code != want {
			t.Errorf("%s: exit %d, %q", script, code, printed)
		}
	}
}

func TestClaimStopsLeftoverProcesses(t *testing.T) {
	t.Parallel()
	const script = `(trap 'touch "$0/stopped"; exit' TERM; touch "$0/started"; sleep 30 & wait) >/dev/null 2>&1 &
		until [ -e "$0/started" ]; do sleep .01; done`
	dir := t.TempDir()
	code, printed := against(kit.Context(t), singlenode.StartRisen(t), "claim", "lock", "--", "sh", "-c", script, dir)
	if _, err := os.Stat(filepath.Join(dir, "stopped")); code != 0 || err != nil {
		t.Errorf("exit %d, %q: %v", code, printed, err)
	}
}

// The command reads which signals its parent handles. Sending SIGTSTP instead would make a failing
// test hang.
func TestCtrlZDoesNotStopAHolder(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the test needs /proc")
	}
	_, printed := against(kit.Context(t), singlenode.StartRisen(t), "claim", "lock",
		"--", "sh", "-c", "grep SigCgt /proc/$PPID/status")
	handled, err := strconv.ParseUint(strings.TrimSpace(strings.TrimPrefix(printed, "SigCgt:")), 16, 64)
	if err != nil || handled&(1<<(syscall.SIGTSTP-1)) == 0 {
		t.Errorf("SIGTSTP is not handled: %q", printed)
	}
}

func TestReplyWarnsOfAResponseTopicThatItSkips(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	replying, stop := context.WithCancel(ctx)
	printed := make(chan string, 1)
	go func() {
		_, text := against(replying, n, "reply", "ask")
		printed <- text
	}()
	for code := exit.Failed; code != exit.OK && ctx.Err() == nil; { // until the replier has subscribed
		code, _ = against(ctx, n, "request", "ask", "x", "-W", "1")
	}
	skipped := []string{"$foxmq/delay/1/a", "$delayed/1/foxmq/bob/durable/d", "$election/team/durable/d"}
	for _, to := range append(skipped, "$delayed/1/a") { // the last is an ordinary topic
		against(ctx, n, "pub", "ask", "x", "-q", "1", "-D", "publish", "response-topic", to)
	}
	against(ctx, n, "request", "ask", "x")
	stop()
	text := <-printed
	for _, to := range skipped {
		if !strings.Contains(text, `no reply to "`+to+`"`) || strings.Contains(text, "$delayed/1/a") {
			t.Errorf("after %s, foxmq reply has printed %q", to, text)
		}
	}
}
