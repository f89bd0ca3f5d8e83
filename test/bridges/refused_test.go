package bridges_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// refusals waits until so many messages are set aside, and returns them.
func (s *location) refusals(count int) (all []bridge.Refusal) {
	s.t.Helper()
	kit.Await(s.t, fmt.Sprint(count, " refused messages"), func() bool {
		s.check(json.Unmarshal([]byte(s.run("", "refused", "list", "--json")), &all))
		return len(all) == count
	})
	return all
}

// command runs foxmq, and returns what it prints.
func (s *location) command(args ...string) string {
	s.t.Helper()
	out, err := exec.Command(cluster.Binary(s.t), args...).Output()
	s.check(err)
	return strings.TrimSpace(string(out))
}

// echo is a webhook that answers with a status, and quotes the payload.
type echo struct {
	addr    string
	status  atomic.Int64
	objects chan map[string]any
	token   atomic.Value // of the last request
}

func newEcho(t *testing.T, status int64) *echo {
	e := &echo{objects: make(chan map[string]any, 1000)}
	e.status.Store(status)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var object map[string]any
		body, _ := io.ReadAll(r.Body)
		_ = json.Unmarshal(body, &object) // the tests miss the fields
		w.WriteHeader(int(e.status.Load()))
		fmt.Fprint(w, "about ", object["payload"])
		e.token.Store(r.Header.Get("Authorization"))
		delete(object, "id")
		delete(object, "index")
		e.objects <- object
	}))
	t.Cleanup(server.Close)
	e.addr = server.Listener.Addr().String()
	return e
}

func (e *echo) take(t *testing.T, count int) (all []map[string]any) {
	t.Helper()
	kit.Await(t, "requests", func() bool { return len(e.objects) >= count })
	for range count {
		all = append(all, <-e.objects)
	}
	return all
}

func TestRefusedMessagesAreSentAgainAsTheyWere(t *testing.T) {
	t.Parallel()
	s, hook, other := start(t, 1), newEcho(t, http.StatusBadRequest), remotes.Webhook(t)
	s.apply(`bridge = [
		{ name = "hook", key = "client", events = ["client.disconnected"], out = [
			{ filter = "out/#", to = "{client}/{#}" },
		], webhook.url = "http://%s" },
		{ name = "other", out = [{ filter = "#" }, { filter = "$foxmq/resend/#" }], webhook.url = "http://%s" },
	]`, hook.addr, other.Addr)
	local, inner := s.listen("#"), s.listen("$foxmq/#")
	c := kit.Dial(t, s.Nodes[0].MQTT, client.Options{ClientID: "alice"})
	f := mqtt.Forwarded{
		ContentType:     "text/x",
		CorrelationData: []byte{0xff},
		UserProperties:  mqtt.UserProperties{}.Add("foxmq-topic", "forged"),
	}
	for _, p := range []*mqtt.Publish{
		{Topic: "out/a", Payload: []byte("first"), QoS: 2, Retain: true, Forward: f.Append(nil)},
		{Topic: "out/b", QoS: 1},
	} {
		s.check(c.Send(p, func(error) {}))
		s.check(c.Flush(kit.Context(t)))
		s.expect(local, p.Topic, string(p.Payload))
	}
	c.Disconnect()
	refused := hook.take(t, 3)
	s.refusals(3)
	s.await("hook", "the last reason", func(b *bridge.Bridge) bool {
		return idle(b) && b.Refused == 3 && b.LastRefusal != ""
	})
	s.run("hook: last set aside: ", "list")
	s.run(`out/a                refused: HTTP 400 Bad Request: "about first"`, "refused", "list", "hook")

	s.run("sent again: 3", "refused", "resend", "hook", "--all") // and refused again
	if again := hook.take(t, 3); !reflect.DeepEqual(again, refused) {
		t.Errorf("got %v, want %v", again, refused)
	}
	s.await("hook", "the second refusals", idle)
	s.refusals(3)
	hook.status.Store(http.StatusOK)
	s.run("sent again: 3", "refused", "resend", "hook", "--all")
	if again := hook.take(t, 3); !reflect.DeepEqual(again, refused) {
		t.Errorf("got %v, want %v", again, refused)
	}
	s.refusals(0)

	for range 6 {
		if p := inner(); !strings.HasPrefix(p.Topic, "$foxmq/refused/hook/") {
			t.Errorf("a subscriber got %s", p.Topic)
		}
	}
	s.say("end", "end")
	s.expect(local, "end", "end")
	s.await("other", "all to be sent", func(b *bridge.Bridge) bool { return idle(b) && has(other, "end", "end") })
	if got := other.Read(); len(got) != 3 {
		t.Errorf("the other bridge sent %v", got)
	}
}

func TestAMessageThatIsSentAgainOutlivesItsNode(t *testing.T) {
	t.Parallel()
	s, redis := start(t, 4), remotes.Redis(t)
	const config = `bridge = [{ name = "b", out = [{ filter = "out/#", to = %q }], redis.server = %q }]`
	s.apply(config, remotes.Refused, redis.Addr)
	s.say("out/a", "1", "2", "3")
	s.refusals(3)
	s.apply(config, "stream", redis.Addr)
	redis.Stop()
	s.at = s.avoidOwner("b")
	s.run("sent again: 3", "refused", "resend", "b", "--all")
	s.Kill(s.at)
	s.Restart(s.at)
	redis.Start()
	arrives(t, redis, "stream", "3")
	if got := redis.Read(); len(got) != 3 || got[0].Payload != "1" || got[1].Topic != "out/a" {
		t.Errorf("got %v", got)
	}
}

func TestRefusedMessagesOutliveTheirBridge(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1), newEcho(t, http.StatusBadRequest)
	s.apply(hookConfig, hook.addr, "")
	s.say("out/a", "0", "1", "2", "3", "4", "5")
	all, node := s.refusals(6), s.Nodes[0]
	var page bridge.Refusals
	for i := 0; i < len(all); i += 4 {
		path := "/v1/bridges/refused?name=hook&limit=4&cursor=" + page.Cursor
		_, answer := node.Request(node.Token(), http.MethodGet, path, nil)
		page = bridge.Refusals{}
		s.check(json.Unmarshal(answer, &page))
		if !reflect.DeepEqual(page.Data, all[i:min(i+4, 6)]) || (page.Cursor == "") != (i > 0) {
			t.Errorf("%s: %s", path, answer)
		}
	}
	s.command("history", "erase", strings.Split(all[3].ID, "-")[0], "--admin-addr", node.Admin)
	s.fails("erased", "refused", "resend", "hook", all[3].ID)
	s.apply(`bridge = [{ name = "hook", out = [{ filter = "else" }], webhook.url = "http://%s" }]`, hook.addr)
	s.fails("no rule", "refused", "resend", "hook", "--all")
	s.apply("")
	s.fails("bridge was removed", "refused", "resend", "hook", all[0].ID)
	s.fails("no such message", "refused", "resend", "hook", "1")
	s.fails("either an ID or --all", "refused", "delete", "hook")
	s.fails("id: want", "refused", "delete", "hook", "+")
	s.fails("name: want", "refused", "delete", "+", "--all")
	s.refusals(6)

	s.run("", "refused", "delete", "hook", all[0].ID)
	first, _, _ := strings.Cut(s.command("retained", "list", "$foxmq/#", "--admin-addr", node.Admin), "\n")
	s.command("retained", "delete", first, "--admin-addr", node.Admin)
	if left := s.refusals(4); left[0].ID != all[2].ID {
		t.Errorf("left: %v", left)
	}
	s.run("", "skip", "hook", "--refused")
	s.refusals(0)
	s.fails("no such bridge", "refused", "delete", "hook", "--all")
}

func TestRefusedInboundMessagesCanBePublishedLater(t *testing.T) {
	t.Parallel()
	s, redis := start(t, 1, "--max-packet-size", "200000"), remotes.Redis(t)
	next, large := s.listen("#"), strings.Repeat("x", 100_000)
	for _, entry := range [][2]string{{"$a", large}, {"wild/#", "wild"}, {"big", large + large + large}} {
		s.check(redis.Client.Do(t.Context(), "XADD", "stream", "*", "mqtt-topic", entry[0],
			"payload", entry[1], "colour", "teal").Err())
	}
	const config = `bridge = [{ name = "b", in = [{ from = "stream", to = %q }], redis.server = %q }]`
	s.apply(config, "{topic}", redis.Addr)
	s.refusals(3)
	s.fails("begins with $", "refused", "resend", "b", "--all")
	s.apply(config, "in/{topic}", redis.Addr)
	s.fails("sent again: 1", "refused", "resend", "b", "--all")
	p := next()
	if p.Topic != "in/$a" || string(p.Payload) != large || !bytes.Contains(p.Forward, []byte("teal")) ||
		bytes.Contains(p.Forward, []byte("reason")) {
		t.Errorf("got %d bytes on %s with %q", len(p.Payload), p.Topic, p.Forward)
	}
	s.apply("")
	for _, r := range s.refusals(2) {
		if r.Topic == "big" {
			s.fails("only a part", "refused", "resend", "b", r.ID, "--topic", "big")
		} else {
			s.run("sent again: 1", "refused", "resend", "b", r.ID, "--topic", "tame")
		}
	}
	s.expect(next, "tame", "wild")
}

func TestAViewerSeesNoPayloadThatIsQuoted(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1), newEcho(t, http.StatusBadRequest)
	node, viewer := s.Nodes[0], s.command("token", "add", "vera", s.Dir(), "--role", "viewer")
	s.apply(hookConfig, hook.addr, "")
	s.say("out/a", "PAYLOAD")
	s.refusals(1)
	hook.status.Store(http.StatusInternalServerError)
	s.say("out/a", "PAYLOAD")
	s.await("hook", "the administrator to see both", func(b *bridge.Bridge) bool {
		return strings.Contains(b.Problem, "PAYLOAD") && strings.Contains(b.LastRefusal, "PAYLOAD")
	})
	for path, want := range map[string]string{
		"/v1/bridges":                    "HTTP 500",
		"/v1/bridges/refused":            "HTTP 400",
		"/status":                        "HTTP 500",
		"/v1/problems":                   "HTTP 500",
		"/v1/nodes":                      "HTTP 500",
		"/metrics":                       "bridge_failing",
		"/v1/retained?filter=$foxmq/%23": "refused/hook",
	} {
		kit.Await(t, want+" at "+path, func() bool {
			_, answer := node.Request(viewer, http.MethodGet, path, nil)
			if bytes.Contains(answer, []byte("PAYLOAD")) {
				t.Fatalf("%s: %s", path, answer)
			}
			return bytes.Contains(answer, []byte(want))
		})
	}
}

func TestAChangedSecretIsUsedWithoutAFailure(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1), newEcho(t, http.StatusOK)
	s.write("secrets/token", "old")
	s.apply(hookConfig, hook.addr, `webhook.secret-headers.Authorization.file = "token"`)
	s.say("out/a", "1")
	hook.take(t, 1)
	s.write("secrets/token", "new")
	s.awaitLog(0, "secrets have changed")
	s.say("out/a", "2")
	if hook.take(t, 1); hook.token.Load() != "new" || strings.Contains(s.Nodes[0].Said(), "failing") {
		t.Errorf("the token is %s; the log:\n%s", hook.token.Load(), s.Nodes[0].Said())
	}
}
