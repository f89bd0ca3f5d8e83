package client_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// logLines is a log that tests can search.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *logLines) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func (l *logLines) count(words string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), words)
}

func TestIgnoredSettingsAndDroppedJobsAreLogged(t *testing.T) {
	eachKind(t, func(t *testing.T, k kind) {
		log, ctx := new(logLines), kit.Context(t)
		cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
			if k == embedded {
				o.Logger = log.logger()
			}
		})
		c := program{cluster.Client(0)}
		if k == dialled {
			c = dial(t, client.DialOptions{Servers: addresses(cluster, 0), Log: log.logger()})
		}

		work := func(options ...client.SubscribeOption) {
			worker := must(c.Work(ctx, "q/jobs/#", echo, options...))
			worker.Close()
			<-worker.Done()
		}
		work(client.QueueSetting("max-messages", 1))
		work(client.QueueSetting("max-messages", 1))
		work()
		if log.count("warns of a subscription") > 0 {
			t.Error("a setting that is in force is logged")
		}
		work(client.QueueSetting("backoff", 60))
		if log.count("warns of a subscription") != 1 || log.count("backoff") == 0 {
			t.Error("the ignored setting is not logged")
		}

		for i := range 20 {
			must(c.Publish(ctx, client.Message{Topic: "jobs/" + strconv.Itoa(i), QoS: k.lowestQoS()}))
		}
		if lines := log.count("a queue has dropped a job"); lines == 0 || lines > 9 || log.count("topic=jobs/1 ") == 0 {
			t.Errorf("19 dropped jobs have %d lines; want the first, and few others", lines)
		}

		// On a busy machine, the time may be over before the node has answered.
		patience := 50 * time.Millisecond
		kit.Await(t, "a request that names its drop", func() bool {
			patience *= 2
			waiting, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			_, err := c.Request(waiting, client.Message{Topic: "jobs/ask", QoS: k.lowestQoS()})
			return errors.Is(err, context.DeadlineExceeded) && strings.Contains(err.Error(), "queue_full")
		})
	})
}

func TestARefusalPointsToTheQueues(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1), kit.Context(t)
	settings := foxmq.QueueSettings{Filter: "job", MaxMessages: 1, AtLimit: "refuse"}
	kit.Must(t, cluster.Server(0).SetQueue(ctx, "q", settings))

	c := dial(t, client.DialOptions{Servers: addresses(cluster, 0)})
	c.mustPublish(t, "job", "fills the queue")
	expectError(t, errorOf(c.Publish(ctx, client.Message{Topic: "job", QoS: 1})), mqtt.QuotaExceeded, "queue list")
}

func TestAWatcherWaitsForItsPermission(t *testing.T) {
	t.Parallel()
	var file string
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { file = filepath.Join(o.Dir, "permissions.toml") })
	log, ctx, operator := new(logLines), kit.Context(t), cluster.Client(0)
	permit := func(rules string) {
		kit.Must(t, os.WriteFile(file, []byte("default = 'allow'\n[permissions.'*']\ntopic = ["+rules+"]"), 0o600))
	}
	retain := func(name, value string) {
		must(operator.Publish(ctx, client.Message{Topic: name, Payload: []byte(value), Retain: true, QoS: 1}))
	}

	retain("config/gone", "1")
	retain("config/mode", "run")
	staying := dial(t, client.DialOptions{Servers: addresses(cluster, 0), Log: log.logger()})
	moving, network := dialThroughOutage(t, cluster.Addr(0), client.DialOptions{Log: log.logger()})
	watchers := []*client.Watcher{must(staying.Watch(ctx, "config/#")), must(moving.Watch(ctx, "config/#"))}

	// One learns of the loss from a notice, and the other from a refusal on its next connection.
	network.during(func() {
		permit("{ filter = 'config/#', allowed = [] }")
		kit.Await(t, "a warning", func() bool { return log.count("a watcher gets no changes") > 0 })
	})
	kit.Await(t, "another warning", func() bool { return log.count("a watcher gets no changes") > 1 })
	retain("config/gone", "")
	retain("config/mode", "stop")
	permit("")

	for _, w := range watchers {
		for range 3 { // the first state
			must(w.Next(ctx))
		}
		gone, mode, end := must(w.Next(ctx)), must(w.Next(ctx)), must(w.Next(ctx))
		if !gone.Deleted || string(mode.Payload) != "stop" || !end.Synced {
			t.Errorf("got %+v, %+v and %+v", gone, mode, end)
		}
	}
}
