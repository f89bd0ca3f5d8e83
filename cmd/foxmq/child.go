package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// stopWithin is how long a child may take to stop before it is killed.
const stopWithin = 10 * time.Second

// startChild starts a foxmq process that stops when its standard input is closed. The input is
// closed when ctx ends and also when this process dies, so no child outlives its parent. The
// variables in env are added to the inherited ones.
func startChild(ctx context.Context, output io.Writer, env []string, exe string, args ...string) (*exec.Cmd, error) {
	cmd := childCommand(ctx, output, exe, args...)
	cmd.Env = append(cmd.Env, env...)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	cmd.Cancel = stdin.Close
	return cmd, cmd.Start()
}

// childCommand prepares a child process that is killed when ctx ends. On Linux, the child is also
// killed if this process is killed.
func childCommand(ctx context.Context, output io.Writer, exe string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, exe, args...)
	cmd.Env = childEnvironment(os.Environ())
	cmd.Stdout, cmd.Stderr = output, output
	cmd.SysProcAttr = childAttributes()
	cmd.WaitDelay = stopWithin
	return cmd
}

// childEnvironment removes the variables that would change a child's settings, except for the
// log level.
func childEnvironment(env []string) []string {
	return slices.DeleteFunc(env, func(e string) bool {
		name, _, _ := strings.Cut(e, "=")
		return name == "SECRET_KEY" || strings.HasPrefix(name, "FOXMQ_") && name != "FOXMQ_LOG"
	})
}

// maxLine limits the line that a prefixer buffers, in bytes. A longer line is split.
const maxLine = 64 << 10

// prefixer writes each line to out in a single write, with a prefix. It is not safe for
// concurrent use.
type prefixer struct {
	out    io.Writer
	prefix string
	line   []byte // the incomplete last line
}

func (p *prefixer) Write(b []byte) (int, error) {
	for part := range bytes.Lines(b) {
		text, complete := bytes.CutSuffix(part, []byte{'\n'})
		p.line = append(p.line, text...)
		if !complete && len(p.line) < maxLine {
			break
		}
		if _, err := fmt.Fprintf(p.out, "%s%s\n", p.prefix, p.line); err != nil {
			return 0, err
		}
		p.line = p.line[:0]
	}
	return len(b), nil
}
