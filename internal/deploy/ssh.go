package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/util/hint"
)

// HostCommand is the command of foxmq that calls Machine.Serve.
const HostCommand = "deploy-host"

// remoteCommand is the same for all hosts, and means the same in all login shells. It prefers the
// package's program.
const remoteCommand = `sh -c 'p=$(PATH=/usr/bin:$PATH; command -v foxmq) || ` +
	`{ echo ` + noProgram + ` >&2; exit 127; }; ` +
	`[ "$(id -u)" = 0 ] && exec "$p" ` + HostCommand + `; exec sudo -n "$p" ` + HostCommand + `'`

const (
	noProgram = "foxmq is not installed"
	sshFailed = 255 // the exit code for ssh's own errors

	closeTimeout = 2 * time.Second
	maxOutput    = 16 << 10 // of a program whose output is reported
)

// sshOptions overrule what the operator may have configured for other uses of a host, and what would
// keep a command from running or from getting its input.
var sshOptions = []string{
	// OpenSSH before 8.7 lacks the last three. A list of them would replace the operator's own list.
	"IgnoreUnknown=*",

	"RemoteCommand=none",
	"ClearAllForwardings=yes", // another session may have their ports
	"SessionType=default",
	"StdinNull=no",
	"ForkAfterAuthentication=no",
}

// Dial starts the host's side on a host, and returns its input and output.
type Dial func(ctx context.Context, host string) (io.ReadWriteCloser, error)

// SSH returns the Dial that runs the system's ssh. It leaves the way to a host to the operator's
// configuration, and also the user if that is "".
func SSH(user string) Dial {
	return func(ctx context.Context, host string) (io.ReadWriteCloser, error) {
		explain := func(code int, said string) error { return explainExit(host, code, said) }
		return runSSH(ctx, user, host, remoteCommand, explain)
	}
}

// runSSH starts a command on a host. Once that has ended, reading returns the error that explain makes
// of its exit code and its standard error.
func runSSH(
	ctx context.Context, user, host, command string, explain func(code int, said string) error,
) (io.ReadWriteCloser, error) {
	args := []string{"-T"} // a terminal would echo and alter the requests
	for _, option := range sshOptions {
		args = append(args, "-o", option)
	}
	if user != "" {
		args = append(args, "-l", user)
	}
	cmd := exec.CommandContext(ctx, "ssh", append(args, "--", host, command)...)

	output, written := io.Pipe()
	var said tail
	cmd.Stdout = written
	cmd.Stderr = &said
	cmd.WaitDelay = closeTimeout // a shared connection's master keeps the pipes open
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, hint.With(err, "install OpenSSH's client on this computer")
	}

	p := &sshProcess{PipeReader: output, input: input, cmd: cmd, ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		_ = cmd.Wait() // its state has the exit code
		written.CloseWithError(explain(cmd.ProcessState.ExitCode(), said.String()))
	}()
	return p, nil
}

type sshProcess struct {
	*io.PipeReader
	input io.WriteCloser
	cmd   *exec.Cmd
	ended chan struct{}
}

func (p *sshProcess) Write(data []byte) (int, error) { return p.input.Write(data) }

func (p *sshProcess) Close() error {
	_ = p.input.Close()
	_ = p.PipeReader.Close()
	select {
	case <-p.ended:
		return nil
	case <-time.After(closeTimeout):
		return p.cmd.Process.Kill()
	}
}

// explainExit says why ssh has ended, from its exit code and its errors. A banner may precede these.
func explainExit(host string, code int, said string) error {
	lines := strings.FieldsFunc(said, func(r rune) bool { return r == '\n' || r == '\r' })
	last := strings.Join(lines[max(0, len(lines)-2):], "; ")
	err := errors.New(cmp.Or(harmless(last), fmt.Sprintf("ssh has ended with code %d", code)))

	switch {
	case code == sshFailed:
		return hint.With(err, "make ssh %s work; --user names another user, and hosts after SITE choose some", host)
	case strings.Contains(said, noProgram):
		return hint.With(errors.New(noProgram), "install the .deb or .rpm there")
	case strings.Contains(said, "unknown command"):
		return hint.With(errors.New("its foxmq is too old for deploy"), "upgrade the package there, or copy by hand")
	case strings.Contains(said, "sudo"):
		return hint.With(err, "add --user root, or let sudo run /usr/bin/foxmq %s without a password", HostCommand)
	}
	return err
}

// tail keeps the end of a program's output.
type tail struct{ text []byte }

func (t *tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-maxOutput):]
	return len(p), nil
}

func (t *tail) String() string { return strings.TrimSpace(string(t.text)) }
