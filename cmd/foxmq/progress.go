package main

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"
)

// terminal tells whether what is read from or written to is one.
func terminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// progressEvery is how often progress is shown.
const progressEvery = 250 * time.Millisecond

// withProgress does some work, and meanwhile shows in one line of a terminal how far it has come. Elsewhere it shows nothing.
func withProgress(w io.Writer, text func() string, work func() error) error {
	if !terminal(w) {
		return work()
	}
	done := make(chan struct{})
	var shown sync.WaitGroup
	shown.Go(func() {
		const clear = "\r\x1b[K"
		for {
			fmt.Fprint(w, clear, fit(w.(*os.File), text()))
			select {
			case <-done:
				fmt.Fprint(w, clear)
				return
			case <-time.After(progressEvery):
			}
		}
	})
	defer func() { close(done); shown.Wait() }()
	return work()
}

// fit cuts a line to the width of a terminal: one that wraps cannot be cleared.
func fit(to *os.File, line string) string {
	if width, _, err := term.GetSize(int(to.Fd())); err == nil && width > 1 {
		return fmt.Sprintf("%.*s", width-1, line)
	}
	return line
}
