package web

import (
	"cmp"
	"net/http"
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
		Max:     int64(q.MaxBytes),
		Bytes:   true,
		Cluster: true,
	}}
	if bytes.Percent() > messages.Percent() {
		return bytes
	}
	return messages
}

func queues(v *visit) (any, error) {
	all, err := get[admin.QueueList](v, "/v1/queues")
	found := slices.DeleteFunc(all.Queues, func(q admin.Queue) bool {
		return !strings.Contains(q.Name, v.Query.Get("like"))
	})
	return paginate(v, found, pageRows), err
}

func setQueue(v *visit) (next, outcome string, err error) {
	form := v.r.PostForm
	settings := admin.QueueSettings{Filter: form.Get("filter"), AtLimit: form.Get("at_limit")}
	most, err := strconv.ParseUint(cmp.Or(form.Get("max_messages"), "0"), 10, 32) // 0 keeps the current value
	if err != nil {
		return "", "", badForm("max_messages: want a whole number")
	}
	settings.MaxMessages = uint32(most)
	name := form.Get("name")
	return "/queues", "Saved the queue " + short(name) + ".", v.call(http.MethodPut,
		"/v1/queues/"+segment(name), settings, nil)
}
