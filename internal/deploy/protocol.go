package deploy

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// The two sides exchange lines of JSON. The host's side begins with a greeting, because a login
// script may print anything before it. An empty line says that the operator's side is still there.
const (
	greeting = "foxmq deploy protocol "
	version  = "1"

	maxNoise   = 1 << 20 // bytes before the greeting
	maxReply   = 16 << 20
	maxRequest = 512 << 20

	greetingTimeout = time.Minute // ssh may ask for a passphrase
	replyTimeout    = 90 * time.Second
	serviceTimeout  = 4 * time.Minute // systemd allows 90 s for a stop, and as much for a start
	pulseEvery      = 10 * time.Second
	idleTimeout     = 4 * pulseEvery           // then the host's side ends, and frees its lock
	lockTimeout     = idleTimeout + pulseEvery // outlasts the host's side of a run that was cut off
)

// The requests, in the order of a run.
const (
	opLook    = "look"    // take the lock, and describe the files and the node
	opOutline = "outline" // describe a file's entries; release 0.6.0 refuses it
	opPropose = "propose" // remember a change, and check it unless it is idle
	opListen  = "listen"  // answer probes on the cluster port; release 0.6.0 refuses it
	opProbe   = "probe"   // try to reach members; release 0.6.0 refuses it
	opSpare   = "spare"   // ask whether the cluster can do without the node; release 0.6.0 refuses it
	opReload  = "reload"  // write the change, and reload the service
	opRestart = "restart" // write the change, and start or restart the service
	opNode    = "node"    // describe the node
	opFinish  = "finish"  // keep the change
	opUndo    = "undo"    // put the earlier files back

	opUpgrade = "upgrade" // take one step of an upgrade
	opRestore = "restore" // take one step of a restore
)

type request struct {
	Op      string
	Site    string   `json:",omitempty"` // for opLook: identifies the authority
	Names   []string `json:",omitempty"` // for opLook and opOutline
	Change  *change  `json:",omitempty"` // for opPropose
	Targets []Target `json:",omitempty"` // for opProbe

	Upgrade *upgradeRequest `json:",omitempty"`
	Restore *restoreRequest `json:",omitempty"`
}

// timeout returns how long the host's side may work on the request.
func (req *request) timeout() time.Duration {
	if req.Restore != nil && (req.Restore.Step == stepVerify || req.Restore.Step == stepReplace) {
		return restoreTimeout
	}
	return serviceTimeout
}

// change brings a host's files to the site's state.
type change struct {
	Wanted map[string]string // the digest of each of the site's files, and their past
	Before map[string]string // the digest that each file to write or remove has on the host
	Write  map[string][]byte
	Remove []string
	Keys   map[string][]byte // address book and key, which are never recorded, removed or put back
	Idle   bool              // the node needs nothing, so only the record is written
}

type reply struct {
	Error, Hint string
	NoService   bool // the error is that the host lacks the package's service

	Files *hostFiles `json:",omitempty"`
	Node  Node

	Obstacles []inspect.Obstacle `json:",omitempty"` // for opSpare
	Outline   outline            `json:",omitzero"`
	Targets   []Target           `json:",omitempty"` // for opProbe

	Warnings []string // of the check
	Settings []string // those that the change alters, and that need a restart
	PutBack  []string // the files that an undo has restored or removed
	Revived  []string

	Upgrade upgradeReply `json:",omitzero"`
	Restore restoreReply `json:",omitzero"`
}

// hostFiles describes a host's configuration directory.
type hostFiles struct {
	Digests     map[string]string    // of the named and the delivered files that exist
	Written     map[string]time.Time // when those files were last written; release 0.6.0 does not tell
	Delivered   map[string][]string  // from the record
	Certificate []byte               // the first one in tls.pem
	HasData     bool                 // its node has taken part in a cluster; release 0.6.0 does not tell
	HasKey      bool
	BookKeys    []string // the fingerprints in its address book

	RestartOwed bool // an interrupted run has left that undone
	Restarted   bool // an interrupted run has not seen the node come back
	Unfinished  bool
}

// connection is the operator's end.
type connection struct {
	stream  io.ReadWriteCloser
	lines   *bufio.Scanner
	writing sync.Mutex
	stop    context.CancelFunc
}

// lostError is the failure of a connection, as opposed to an error that the host's side reports.
type lostError struct{ error }

func (e lostError) Unwrap() error { return e.error }

func isLost(err error) bool { return errors.As(err, new(lostError)) }

// greet waits for the host's side. It closes the stream if it fails.
func greet(ctx context.Context, stream io.ReadWriteCloser) (*connection, error) {
	c := &connection{stream: stream, lines: bufio.NewScanner(stream)}
	c.lines.Buffer(nil, maxReply)
	ctx, c.stop = context.WithCancel(ctx)

	if err := c.within(greetingTimeout, c.readGreeting); err != nil {
		c.close()
		return nil, err
	}
	go c.pulse(ctx)
	return c, nil
}

func (c *connection) readGreeting() error {
	for noise := 0; noise < maxNoise; noise += len(c.lines.Bytes()) + 1 {
		if err := c.scan(); err != nil {
			return err
		}
		switch spoken, found := strings.CutPrefix(c.lines.Text(), greeting); {
		case found && spoken == version:
			return nil
		case found:
			return hint.With(errors.New("its foxmq deploys in another way"), "install the same release there")
		}
	}
	return errors.New("its login prints text without end")
}

func (c *connection) scan() error {
	if c.lines.Scan() {
		return nil
	}
	if err := c.lines.Err(); err != nil {
		return err
	}
	return errors.New("the connection has ended")
}

func (c *connection) pulse(ctx context.Context) {
	ticker := time.NewTicker(pulseEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			_ = c.send(nil) // the next call fails too
		}
	}
}

func (c *connection) send(line []byte) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	_, err := c.stream.Write(append(line, '\n'))
	return err
}

// within ends the connection if an exchange takes too long.
func (c *connection) within(limit time.Duration, exchange func() error) error {
	timer := time.AfterFunc(limit, c.close)
	err := exchange()
	if !timer.Stop() {
		err = fmt.Errorf("no answer within %v", limit)
	}
	if err != nil {
		return lostError{err}
	}
	return nil
}

// call returns the reply also with the error that it reports.
func (c *connection) call(req request) (r reply, err error) {
	line, err := json.Marshal(req)
	if err != nil {
		return r, err
	}
	if len(line) >= maxRequest {
		return r, errors.New("its files are too large; copy them by hand")
	}

	limit := replyTimeout
	if req.Op != opLook && req.Op != opNode && req.Op != opSpare {
		limit += req.timeout()
	}
	err = c.within(limit, func() error {
		_ = c.send(line) // reading tells why the connection has ended
		if err := c.scan(); err != nil {
			return err
		}
		return json.Unmarshal(c.lines.Bytes(), &r)
	})
	r.Node.Reason = harmless(r.Node.Reason)
	if err == nil && r.Error != "" {
		err = hint.With(errors.New(harmless(r.Error)), "%s", harmless(r.Hint))
	}
	return r, err
}

// harmless replaces the characters with which a host could command the operator's terminal.
func harmless(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' {
			return ' '
		}
		return r
	}, text)
}

func (c *connection) close() {
	c.stop()
	_ = c.stream.Close()
}

// Serve is the host's side. It answers requests until its input ends or falls silent. The goroutine
// that reads the input runs until that ends.
func (m *Machine) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	s := &session{Machine: m}
	defer s.close()
	if _, err := fmt.Fprintf(out, "\n%s%s\n", greeting, version); err != nil {
		return err
	}

	listening, stop := context.WithCancel(ctx)
	defer stop()
	idle := time.AfterFunc(idleTimeout, stop)
	defer idle.Stop()
	requests := make(chan request)
	go func() {
		defer stop()
		_ = readRequests(listening, &watchedReader{in, idle}, requests) // nobody is left to tell
	}()

	for {
		select {
		case <-listening.Done():
			return nil
		case req := <-requests:
			// A request is completed also if the operator's side is gone.
			if err := json.NewEncoder(out).Encode(s.answer(ctx, req)); err != nil {
				return err
			}
		}
	}
}

func readRequests(ctx context.Context, in io.Reader, to chan<- request) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxRequest)
	for lines.Scan() {
		if len(lines.Bytes()) == 0 {
			continue
		}

		var req request
		if err := json.Unmarshal(lines.Bytes(), &req); err != nil {
			return err // it was cut off
		}
		select {
		case to <- req:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return lines.Err()
}

// watchedReader postpones a timer whenever something arrives.
type watchedReader struct {
	io.Reader
	idle *time.Timer
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 {
		r.idle.Reset(idleTimeout)
	}
	return n, err
}
