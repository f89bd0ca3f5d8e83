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

	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/internal/logging"
)

const (
	maxAnswerBytes = 64 << 10
	maxRetryAfter  = time.Minute
)

type conn struct {
	settings *Settings
	bridge   side.Bridge
	secret   []byte
	header   http.Header
	client   *http.Client
	resume   atomic.Pointer[time.Time] // from the last Retry-After
}

func (c *conn) Committed() side.Place { return side.Place{} }

func (c *conn) Close() { c.client.CloseIdleConnections() }

func (c *conn) Receive(ctx context.Context, _ side.Inbox) error {
	<-ctx.Done()
	return ctx.Err()
}

func (c *conn) Send(ctx context.Context, records []side.Record, _ side.Place) ([]error, error) {
	outcomes := side.Unsent(len(records))
	if resume := c.resume.Swap(nil); resume != nil {
		select {
		case <-time.After(time.Until(*resume)):
		case <-ctx.Done():
			return outcomes, ctx.Err()
		}
	}
	if c.settings.Batch {
		return outcomes, c.sendBatch(ctx, records, outcomes)
	}
	return outcomes, c.sendEach(ctx, records, outcomes)
}

// sendEach posts the records of a key one after the other, and several keys at a time.
func (c *conn) sendEach(ctx context.Context, records []side.Record, outcomes []error) error {
	began := time.Now()
	requests, failed := errgroup.WithContext(ctx) // requests under way finish, or they would have to be repeated
	requests.SetLimit(c.settings.maxRequests())
	for _, group := range side.ByKey(records) {
		requests.Go(func() (err error) {
			for _, i := range group {
				if failed.Err() != nil || i > 0 && time.Since(began) > side.SendSlice {
					return ctx.Err()
				}
				outcomes[i], err = c.post(ctx, records[i].Place.String(), c.object(&records[i]))
				if !side.Settled(outcomes[i]) {
					break
				}
			}
			return err
		})
	}
	return requests.Wait()
}

// sendBatch posts the records as one array. If that is refused it posts the halves, until it has the record to blame.
func (c *conn) sendBatch(ctx context.Context, records []side.Record, outcomes []error) error {
	if len(records) == 0 {
		return nil
	}
	objects, key := make([][]byte, len(records)), sha256.New()
	for i := range records {
		objects[i] = c.object(&records[i])
		fmt.Fprintln(key, records[i].Place)
	}
	outcome, err := c.post(ctx, hex.EncodeToString(key.Sum(nil)), fmt.Appendf(nil, "[%s]", bytes.Join(objects, []byte(","))))
	if !side.Refused(outcome) || len(records) == 1 {
		for i := range outcomes {
			outcomes[i] = outcome
		}
		return err
	}
	half := len(records) / 2
	if err := c.sendBatch(ctx, records[:half], outcomes[:half]); err != nil || !side.Settled(outcomes[half-1]) {
		return err
	}
	return c.sendBatch(ctx, records[half:], outcomes[half:])
}

func (c *conn) object(r *side.Record) []byte { return r.JSON(c.bridge, r.Target) }

// post makes one request. If the server cannot be reached at all, the outcome is also returned as the error.
func (c *conn) post(ctx context.Context, key string, body []byte) (outcome, err error) {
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
			err = failed.Err // the address may have a token in it
		}
		if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" || errors.Is(err, side.ErrLease) {
			return err, err
		}
		return err, ctx.Err()
	}
	defer response.Body.Close()
	return c.outcome(response), nil
}

// temporary are the client errors that are worth another try.
var temporary = []int{http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests}

func (c *conn) outcome(response *http.Response) error {
	answer, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes)) // the status alone decides
	status := response.StatusCode
	if status/100 == 2 {
		return nil
	}
	reason := fmt.Sprintf("HTTP %d %s", status, http.StatusText(status))
	if answer = bytes.TrimSpace(answer); len(answer) > 0 {
		reason += fmt.Sprintf(": %.100q", logging.Without(string(answer), c.secrets()...))
	}
	if status/100 == 4 && !slices.Contains(temporary, status) {
		return &side.Refusal{Reason: reason}
	}
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 32); err == nil {
		c.resume.Store(new(time.Now().Add(min(time.Duration(seconds)*time.Second, maxRetryAfter))))
	}
	return errors.New(reason)
}

// secrets returns the credentials in a request. A server's answer may quote them, and it goes to the log, the status and dead letters.
func (c *conn) secrets() (list []string) {
	for name := range c.settings.SecretHeaders {
		list = append(list, strings.Fields(c.header.Get(name))...) // also without a scheme such as Bearer
	}
	u, _ := url.Parse(c.settings.URL) // the settings are checked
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
