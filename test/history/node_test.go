package history_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// reader is a client that takes one message at a time.
type reader struct {
	*kit.Raw
	t *testing.T
}

// enter connects a reader, with a lasting session if it has a name.
func enter(t *testing.T, c *cluster.Cluster, name string) reader {
	connect := mqtt.Connect{ClientID: name, CleanStart: name == "", ReceiveMaximum: 1}
	if name != "" {
		connect.SessionExpiry = 1000
	}
	return reader{kit.Connect(t, c.Nodes[0].MQTT, connect), t}
}

func (r reader) subscribe(filter, from string) {
	must(r.t, r.Send(&mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{{Filter: filter, QoS: 1}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-from", from),
	}))
}

// next returns the topic of the next message, which it acknowledges, or the next refusal.
func (r reader) next() string {
	r.t.Helper()
	for {
		switch p := r.MustNext().(type) {
		case *mqtt.Publish:
			if p.QoS > 0 {
				_ = r.Send(&mqtt.Puback{PacketID: p.PacketID}) // the node may have closed the connection
			}
			return p.Topic
		case *mqtt.Disconnect:
			return fmt.Sprintf("DISCONNECT %x %s", byte(p.Code), p.ReasonString)
		case *mqtt.Suback:
			if p.Codes[0].Failed() {
				return fmt.Sprintf("SUBACK %x %s", byte(p.Codes[0]), p.ReasonString)
			}
		}
	}
}

func (r reader) expect(beginnings ...string) {
	r.t.Helper()
	for _, want := range beginnings {
		if got := r.next(); !strings.HasPrefix(got, want) {
			r.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func TestHistoryOmitsExcludedAndForbiddenTopics(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{
		Nodes: 1,
		Flags: []string{"--keep-stream", "1h", "--keep-stream-except", "t/camera"},
		Files: map[string]string{
			"permissions.toml": "[permissions.'*']\n" +
				"topic = [{filter = 't/secret', allowed = ['publish']}, {filter = '#', allowed = ['publish', 'subscribe']}]",
		},
	})
	n := c.Nodes[0]
	p := kit.Dial(t, n.MQTT, client.Options{})
	must(t, p.Send(&mqtt.Publish{Topic: "t/expired", HasExpiry: true, Expiry: 1}, nil))
	for _, name := range []string{"t/first", "t/secret", "t/camera", "t/erased", "t/last"} {
		kit.Publish(t, p, name, "x", 1, true)
	}
	time.Sleep(1500 * time.Millisecond)
	line, err := run(t, "sub", "t/erased", "--server", n.MQTT, "--from", "1h", "--order", "-C", "1")
	must(t, err)
	for place, exists := range map[string]bool{
		strings.Fields(line)[0]: true, strings.Fields(line)[0] + ".1": false, "1000000": false, "x": false,
	} {
		out, err := run(t, "history", "erase", place, "--admin-addr", n.Admin, "--admin-token", n.Token())
		if (err == nil) != exists {
			t.Fatalf("erase %s: %v: %s", place, err, out)
		}
	}
	out, _ := run(t, "history", "show", "--admin-addr", n.Admin, "--admin-token", n.Token())
	if !strings.Contains(out, "indexes 1 to") {
		t.Error(out)
	}
	for _, name := range []string{"", "lasting"} {
		r := enter(t, c, name)
		r.subscribe("t/#", "yesterday")
		r.subscribe("$share/g/t/first", "1")
		r.subscribe("t/#", "1")
		r.expect("SUBACK 83 foxmq-from: want", "SUBACK 83 foxmq-from is not for shared", "t/first", "t/last")
	}
}

func TestRepeatedSubscribeGoesOn(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 1}, "--keep-stream", "1h")
	p := kit.Dial(t, c.Nodes[0].MQTT, client.Options{})
	for i := range 12 {
		kit.Publish(t, p, fmt.Sprintf("t/%02d", i), strings.Repeat("x", 200<<10), 1, false)
	}
	r := enter(t, c, "lasting")
	r.subscribe("t/#", "0")
	r.expect("t/00", "t/01", "t/02")
	must(t, r.Send(&mqtt.Disconnect{}))
	for err := error(nil); err == nil; {
		_, err = r.Next()
	}
	c.Stop(0)
	c.Restart(0)
	c.WaitReady(0)
	r = enter(t, c, "lasting")
	r.expect("t/03", "t/04")
	r.subscribe("t/#", "0")
	r.expect("t/05", "t/06", "t/07", "t/08", "t/09", "t/10", "t/11")
	kit.Publish(t, kit.Dial(t, c.Nodes[0].MQTT, client.Options{}), "t/live", "", 1, false)
	r.expect("t/live")
	must(t, r.Send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"t/#"}}))
	r.subscribe("t/#", "0")
	r.expect("t/00")
}

func TestOvertakenReadersAreTold(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 1}, "--keep-stream", "4MiB")
	p := kit.Dial(t, c.Nodes[0].MQTT, client.Options{})
	readers := []reader{enter(t, c, ""), enter(t, c, "lasting")}
	for i := range 200 {
		kit.Publish(t, p, fmt.Sprint("t/", i), strings.Repeat("x", 50<<10), 1, false)
		for _, r := range readers {
			if i == 50 {
				r.subscribe("t/#", "1")
				r.expect("t/0")
			}
		}
	}
	kit.Await(t, "the oldest to go", func() bool { return c.Metrics(0)["history_first_index"] > 100 })
	for _, r := range readers {
		got := r.next()
		for i := 1; got == fmt.Sprint("t/", i); i++ {
			got = r.next()
		}
		if !strings.HasPrefix(got, "DISCONNECT 83 index") {
			t.Errorf("got %q", got)
		}
	}
	if out, err := run(t, "sub", "#", "--server", c.Nodes[0].MQTT, "--from", "1"); err == nil ||
		!strings.Contains(out, "begins after the gap") {
		t.Errorf("%v: %s", err, out)
	}
	late := enter(t, c, "")
	late.subscribe("t/#", "0")
	late.expect("t/1")
	c.Stop(0)
	files, err := os.ReadDir(filepath.Join(c.DataDir(0), "history"))
	must(t, err)
	var size int64
	for _, f := range files {
		info, err := f.Info()
		must(t, err)
		size += info.Size()
	}
	if size > 4<<20 || size < 3<<20 {
		t.Errorf("the history has %d bytes", size)
	}
}

func TestResumeWithinAnIndex(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 1}, "--keep-stream", "1h")
	for _, name := range []string{"will/a", "will/b", "will/c"} {
		kit.Dial(t, c.Nodes[0].MQTT, client.Options{Will: &mqtt.Will{Topic: name, Payload: []byte(name), Retain: true}})
	}
	c.Kill(0)
	c.Restart(0)
	c.WaitReady(0)
	retained, err := run(t, "sub", "will/#", "--server", c.Nodes[0].MQTT, "--order", "-C", "3")
	must(t, err)
	_, want, _ := strings.Cut(retained, "\n")
	second := strings.Fields(want)[0]
	got, err := run(t, "sub", "will/#", "--server", c.Nodes[0].MQTT, "--order", "-C", "2", "--from", second)
	if err != nil || got != want || !strings.HasSuffix(second, ".1") {
		t.Errorf("%v; read back:\n%sretained:\n%s", err, got, retained)
	}
}

func TestPersistentReaderWorksWithASmallPool(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 1}, "--keep-stream", "1h",
		"--max-packet-size", "32KiB", "--max-pending-bytes", "64KiB")
	p := kit.Dial(t, c.Nodes[0].MQTT, client.Options{})
	topics := strings.Fields("t/0 t/1 t/2 t/3 t/4 t/5")
	for _, name := range topics {
		kit.Publish(t, p, name, strings.Repeat("x", 30<<10), 1, false)
	}
	r := enter(t, c, "lasting")
	r.subscribe("t/#", "0")
	r.expect(topics...)
}

func TestOnlyOffRemovesTheHistory(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{
		Nodes:    1,
		Programs: []cluster.Program{{Flags: []string{"--keep-stream", "1h", "--keep-stream-except", "t/camera"}}},
	})
	restart := func(flags ...string) {
		c.Stop(0)
		c.Use(0, cluster.Program{Flags: flags})
		c.Restart(0)
		c.WaitReady(0)
	}
	kit.Publish(t, kit.Dial(t, c.Nodes[0].MQTT, client.Options{}), "t/before", "", 1, false)
	restart()
	for _, name := range []string{"t/camera", "t/after"} {
		kit.Publish(t, kit.Dial(t, c.Nodes[0].MQTT, client.Options{}), name, "", 1, false)
	}
	r := enter(t, c, "")
	r.subscribe("t/#", "1")
	r.expect("t/before", "t/after")
	r.Close()
	restart("--keep-stream", "off")
	kit.Await(t, "the files to go", func() bool {
		files, err := os.ReadDir(filepath.Join(c.DataDir(0), "history"))
		return err == nil && len(files) == 0
	})
}
