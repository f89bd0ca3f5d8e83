package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/util/logging"
)

const (
	maxAnswerBytes = 64 << 10
	maxRetryAfter  = 5 * time.Minute
)

type conn struct {
	settings *Settings
	bridge   connector.Bridge
	secret   []byte
	header   http.Header
	client   *http.Client
	denials  denials
	waits    atomic.Bool // the present Send has a connector.Wait among its outcomes
}

func (c *conn) Committed() connector.RecordID { return connector.RecordID{} }

func (c *conn) Close() { c.client.CloseIdleConnections() }

func (c *conn) Receive(ctx context.Context, _ connector.Inbox) error {
	<-ctx.Done()
	return ctx.Err()
}

func (c *conn) Send(ctx context.Context, records []connector.Record, _ connector.RecordID) ([]error, error) {
	outcomes := connector.Unsent(len(records))
	c.waits.Store(false)
	c.denials.begin()
	if c.settings.Batch {
		return outcomes, c.sendBatch(ctx, records, outcomes)
	}
	return outcomes, c.sendEach(ctx, records, outcomes, c.settings.maxRequests())
}

// sendEach posts one record per request. Records with the same ordering key (Record.Key) go one
// after the other. Up to atATime requests, each for a different key, run concurrently.
func (c *conn) sendEach(ctx context.Context, records []connector.Record, outcomes []error, atATime int) error {
	began := time.Now()
	requests, failed := errgroup.WithContext(ctx) // requests use ctx, so one failure does not cancel those in flight
	requests.SetLimit(atATime)
	for _, group := range connector.ByKey(records) {
		postGroup := func() (err error) {
			for _, i := range group {
				if failed.Err() != nil || c.waits.Load() || i > 0 && time.Since(began) > connector.SendSlice {
					return ctx.Err()
				}
				if records[i].Overdue() {
					continue
				}

				outcomes[i], err = c.post(ctx, records[i:i+1])
				if !connector.Finished(outcomes[i]) {
					break
				}
			}
			return err
		}
		requests.Go(func() error { return c.bridge.Guard(records[group[0]].Topic, postGroup) })
	}
	return requests.Wait()
}

// sendBatch posts the records as one array. If the server refuses it, sendBatch splits it in halves
// until it finds the record at fault. After a 403, 404 or 405, it posts the records one by one.
func (c *conn) sendBatch(ctx context.Context, records []connector.Record, outcomes []error) error {
	if len(records) <= 1 {
		return c.sendEach(ctx, records, outcomes, 1)
	}
	outcome, err := c.post(ctx, records)
	if errors.Is(outcome, connector.ErrDenied) {
		return c.sendEach(ctx, records, outcomes, 1)
	}
	if !connector.Refused(outcome) {
		for i := range outcomes {
			outcomes[i] = outcome
		}
		return err
	}
	half := len(records) / 2
	err = c.sendBatch(ctx, records[:half], outcomes[:half])
	if err != nil || slices.ContainsFunc(outcomes[:half], func(o error) bool { return !connector.Finished(o) }) {
		return err
	}
	return c.sendBatch(ctx, records[half:], outcomes[half:])
}

// encode returns the idempotency key and the body of a request. Unless Settings.Batch is set, a
// request has one record.
func (c *conn) encode(records []connector.Record) (key string, body []byte) {
	objects, hash := make([][]byte, len(records)), sha256.New()
	for i := range records {
		objects[i] = records[i].JSON(c.bridge, records[i].Target)
		if !c.settings.Batch {
			return records[i].ID.String(), objects[i]
		}
		fmt.Fprintln(hash, records[i].ID)
	}
	return hex.EncodeToString(hash.Sum(nil)), fmt.Appendf(nil, "[%s]", bytes.Join(objects, []byte(",")))
}

// post makes one request. If the server cannot be reached at all, the outcome is also returned as
// the error.
func (c *conn) post(ctx context.Context, records []connector.Record) (outcome, err error) {
	key, body := c.encode(records)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.settings.URL, bytes.NewReader(body))
	if err != nil {
		return err, err
	}
	request.Header, request.Host = c.header.Clone(), c.header.Get("Host")
	request.Header.Set("Idempotency-Key", key)
	if len(c.secret) > 0 {
		mac := hmac.New(sha256.New, c.secret)
		mac.Write(body)
		request.Header.Set("X-FoxMQ-Signature", "sha256="+hex.EncodeToString(mac.Sum(nil)))
	}
	response, err := c.client.Do(request)
	if err != nil {
		if failed, ok := errors.AsType[*url.Error](err); ok {
			err = failed.Err // drop the URL from the error, since it may contain a token
		}
		failed, ok := errors.AsType[*net.OpError](err)
		if ok && failed.Op == "dial" || errors.Is(err, connector.ErrLease) {
			return err, err
		}
		return err, ctx.Err()
	}
	defer response.Body.Close()
	outcome = c.outcome(response)
	if outcome == nil {
		c.denials.accepted()
	}
	return outcome, nil
}

// The 4xx statuses that do not prove that the message is at fault.
var (
	temporary   = []int{http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests}
	unknownUser = []int{http.StatusUnauthorized, http.StatusProxyAuthRequired}

	// These statuses may concern one message or all.
	ambiguous = []int{http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed}
)

func (c *conn) outcome(response *http.Response) error {
	// A read error does not matter: only the status decides the outcome.
	answer, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	status := response.StatusCode
	if status/100 == 2 {
		return nil
	}
	reason := fmt.Sprintf("HTTP %d %s", status, http.StatusText(status))
	answer = bytes.TrimSpace(answer)
	if len(answer) > 0 {
		reason += fmt.Sprintf(": %.100q", logging.Without(string(answer), c.secrets()...))
	}
	denied := slices.Contains(unknownUser, status) || slices.Contains(ambiguous, status)
	wait := retryAfter(response.Header)
	if status/100 == 4 && !denied && !slices.Contains(temporary, status) {
		return &connector.Refusal{Reason: reason}
	}
	if denied && c.denials.tooMany() {
		wait = max(wait, deniedPause)
	}
	switch {
	case wait > 0:
		c.waits.Store(true)
		return &connector.Wait{Cause: errors.New(reason), For: wait}
	case slices.Contains(ambiguous, status):
		return &connector.Denial{Code: status, Cause: errors.New(reason)}
	}
	return errors.New(reason)
}

// retryAfter returns the pause that the server asks for. A date is compared with the answer's Date
// header, if there is one.
func retryAfter(h http.Header) time.Duration {
	if seconds, err := strconv.ParseUint(h.Get("Retry-After"), 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	until, err := http.ParseTime(h.Get("Retry-After"))
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(until.Sub(now), 0), maxRetryAfter)
}

// secrets returns the credentials in a request, to hide them in the server's answer, which goes to
// the log, the status and dead letters.
func (c *conn) secrets() (list []string) {
	for name := range c.settings.SecretHeaders {
		// Split, so that a token is also found without its "Bearer".
		list = append(list, strings.Fields(c.header.Get(name))...)
	}
	u, _ := url.Parse(c.settings.URL) // Settings.Check has validated the URL
	for _, values := range u.Query() {
		list = append(list, values...)
	}
	for level := range strings.SplitSeq(u.Path, "/") {
		if logging.LooksRandom(level) {
			list = append(list, level)
		}
	}
	return list
}
