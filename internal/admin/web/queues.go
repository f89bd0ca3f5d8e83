package web

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// room returns the meter for the number or the size of the queue's messages, whichever is nearer to
// its limit.
func room(q admin.Queue) meter {
	messages := meter{Limit: inspect.Limit{
		Name:    "messages",
		Used:    int64(q.Waiting + q.InFlight),
		Max:     int64(q.MaxMessages),
		Cluster: true,
	}}
	bytes := meter{Limit: inspect.Limit{
		Name:    "size",
		Used:    int64(q.Bytes),
		Max:     q.MaxBytes,
		Bytes:   true,
		Cluster: true,
	}}
	if bytes.Percent() > messages.Percent() {
		return bytes
	}
	return messages
}

func queues(v *visit) (any, error) {
	all, err := v.get[admin.QueueList]("/v1/queues")
	found := slices.DeleteFunc(all.Queues, func(q admin.Queue) bool {
		return !strings.Contains(q.Name, v.Query.Get("like"))
	})
	return v.paginate(found, pageRows), err
}

// queueSettings reads the settings from a form. An empty field keeps the current value.
func queueSettings(form url.Values) (admin.QueueSettings, error) {
	s := admin.QueueSettings{Filter: form.Get("filter"), AtLimit: form.Get("at_limit")}
	number := func(into *uint32, field string) error {
		n, err := strconv.ParseUint(cmp.Or(form.Get(field), "0"), 10, 32)
		if err != nil {
			return fmt.Errorf("%s: want a whole number", field)
		}
		*into = uint32(n)
		return nil
	}

	err := cmp.Or(
		number(&s.MaxMessages, "max_messages"),
		number(&s.MaxAttempts, "max_attempts"),
		s.ParseTimes(form.Get("backoff"), form.Get("max_backoff"), form.Get("ack_deadline")),
	)
	return s, err
}

func setQueue(v *visit) (next, outcome string, err error) {
	settings, err := queueSettings(v.r.PostForm)
	if err != nil {
		return "", "", badForm(err.Error())
	}

	name := v.r.PostForm.Get("name")
	path := "/v1/queues/" + segment(name)
	before, _ := v.get[admin.Queue](path) // zero if the queue is new

	outcome = "Saved the queue " + short(name) + "."
	for _, warning := range settings.Warnings(before.QueueSettings) {
		outcome += " Warning: " + warning + "."
	}
	return "/queues", outcome, v.call(http.MethodPut, path, settings, nil)
}

// repairQueue returns the action that purges a queue or resends its dead letters. Its outcome
// begins with the label.
func repairQueue(path, label string) action {
	return func(v *visit) (next, outcome string, err error) {
		var done admin.QueueRepair
		err = v.call(http.MethodPost, v.path(path), nil, &done)

		outcome = label + ": " + plural(done.Messages, "message") + "."
		switch {
		case done.Left > 0:
			outcome += " The queue is full, and has no room for " + plural(done.Left, "dead letter") + "."
		case done.Continue != 0:
			outcome += " There are more; do it again."
		}
		return "/queues", outcome, err
	}
}
