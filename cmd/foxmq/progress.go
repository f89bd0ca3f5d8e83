package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/foxmq/foxmq/internal/util/pace"
)

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// terminalWidth returns the number of columns of w, or 0 if w is not a terminal.
func terminalWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return width
}

const progressEvery = 250 * time.Millisecond

// withProgress calls work(). If w is a terminal, it meanwhile shows the result of text() in one
// line that it keeps updating.
func withProgress(w io.Writer, text func() string, work func() error) error {
	if !isTerminal(w) {
		return work()
	}
	const clear = "\r\x1b[K"
	show := func() { fmt.Fprint(w, clear, truncateLine(w.(*os.File), text())) }
	show()
	defer fmt.Fprint(w, clear)
	defer repeat(progressEvery, show)()
	return work()
}

// repeat calls f after each interval until the returned function stop is called, which waits for a
// running call of f.
func repeat(interval time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for pace.Sleep(ctx, interval) {
			f()
		}
	})
	return func() { cancel(); running.Wait() }
}

// truncateLine truncates a line to the terminal's width, because a wrapped line cannot be cleared.
func truncateLine(to *os.File, line string) string {
	if width := terminalWidth(to); width > 1 {
		return fmt.Sprintf("%.*s", width-1, line)
	}
	return line
}

// rates counts messages and bytes, and computes their rates.
type rates struct {
	messages, bytes atomic.Int64

	begun time.Time
	// The time and the counts at the last call of the method line. Only the goroutine that prints
	// uses them.
	at                      time.Time
	lastMessages, lastBytes int64
}

func newRates() *rates { return &rates{begun: time.Now(), at: time.Now()} }

func (r *rates) add(payload int) {
	r.messages.Add(1)
	r.bytes.Add(int64(payload))
}

// line returns the rates since the last call, and the total number of messages.
func (r *rates) line() string {
	now := time.Now()
	messages := r.messages.Load()
	bytes := r.bytes.Load()
	seconds := now.Sub(r.at).Seconds()
	text := fmt.Sprintf("%.0f messages/s, %.2f MB/s, %d messages",
		float64(messages-r.lastMessages)/seconds, float64(bytes-r.lastBytes)/seconds/1e6, messages)
	r.at = now
	r.lastMessages = messages
	r.lastBytes = bytes
	return text
}

// total returns the rates since the start.
func (r *rates) total() string {
	r.at = r.begun
	r.lastMessages = 0
	r.lastBytes = 0
	return r.line()
}

// showRates runs work and meanwhile prints its rates: on a terminal in one updated line, elsewhere
// in a new line each second.
func showRates(w io.Writer, work func(*rates) error) error {
	r := newRates()
	defer func() { fmt.Fprintln(w, r.total()) }()
	if isTerminal(w) {
		return withProgress(w, r.line, func() error { return work(r) })
	}
	defer repeat(time.Second, func() { fmt.Fprintln(w, r.line()) })()
	return work(r)
}

const watchEvery = time.Second

// watch calls show repeatedly until the command is interrupted. On a terminal it clears the screen
// each time.
func watch(cmd *cobra.Command, show func(ctx context.Context, w io.Writer) error) error {
	ctx, stop := interruptible(cmd.Context())
	defer stop()
	out := cmd.OutOrStdout()
	for {
		var page bytes.Buffer
		if isTerminal(out) {
			page.WriteString("\x1b[H\x1b[2J")
		}
		if err := show(ctx, &page); err != nil {
			printError(&page, err)
		}
		if ctx.Err() != nil {
			return nil
		}
		if _, err := out.Write(page.Bytes()); err != nil {
			return err
		}
		if !pace.Sleep(ctx, watchEvery) {
			return nil
		}
	}
}
