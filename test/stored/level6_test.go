package stored

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// This file has the part of the script that needs machine level 6, and the checks of what that
// part stores.

const (
	shelfLength = 70 // retained messages; more than one block of deliveries
	bidCount    = 5
	bridgeTOML  = "[[bridge]]\nname = 'archive'\nout = [{ filter = 'bid/#' }]\nwebhook.url = 'http://%s'\n"
)

// longPayload is ordered in three pieces.
var longPayload = strings.Repeat("0123456789", 30_000)

// pages returns the routes of the API whose answers must survive.
func (r release) pages() (paths []string) {
	if r.level6 {
		paths = append(paths, "/v1/bans", "/v1/queues", "/v1/users", "/v1/bridges/config")
	}
	if r.level7 {
		paths = append(paths, "/v1/timers")
	}
	if r.level9 {
		paths = append(paths, "/v1/unordered", "/v1/removed-users")
	}
	return paths
}

// beginLevel6 makes what the checkpoint holds at level 6.
func (s *script) beginLevel6() {
	s.foxmq("user", "add", "--cluster", "alice", "secret", "--admin-addr", s.node(0).Admin)
	s.foxmq("user", "permit", "--cluster", "alice", "deny publish lot/closed",
		"all lot/#", "publish $to/#", "--admin-addr", s.node(1).Admin)
	s.foxmq("user", "add", "--cluster", "bob", "secret", "--admin-addr", s.node(2).Admin)

	// The bridge sends the first bid. Then it is paused, so that it has a backlog and connects to
	// nothing when the data is opened.
	hook := remotes.Webhook(s.t)
	s.request(0, http.MethodPut, "/v1/bridges/config", map[string]any{"toml": fmt.Sprintf(bridgeTOML, hook.Addr)})
	s.publish(bid(1))
	kit.Await(s.t, "the bridge to store its position behind the first bid", func() bool {
		var list struct {
			Bridges []struct {
				Sent int
				Lag  int `json:"lag_messages"`
			}
		}
		_ = json.Unmarshal(s.request(0, http.MethodGet, "/v1/bridges", nil), &list) // an empty list does not pass
		return len(list.Bridges) == 1 && list.Bridges[0].Sent == 1 && list.Bridges[0].Lag == 0
	})
	s.request(1, http.MethodPut, "/v1/bridges/archive/pause", nil)
	s.publish(bid(2), bid(3))

	// jobs/1 fails three times and becomes a dead letter. jobs/2 fails once, because its
	// worker leaves.
	s.request(2, http.MethodPut, "/v1/queues/jobs", map[string]any{
		"filter": "jobs/#", "expiry": uint32(never), "max_attempts": 3, "prefetch": 1,
	})
	worker := s.session(1, "worker", mqtt.Subscription{Filter: "$queue/jobs", QoS: 1})
	s.publish(message("jobs/1", "", 1), message("jobs/2", "", 1), everything("jobs/3", "", 1))
	worker.refuse(3, `PUBLISH jobs/1 "" q1 id=7`)
	worker.Expect(`PUBLISH jobs/2 "" q1 id=7`)
	s.leave(worker)

	s.leave(s.session(2, "truck"))
	s.alice, _ = connect(s.t, s.node(1), mqtt.Connect{CleanStart: true, Username: "alice", Password: []byte("secret")})
	s.alice.Expect("PUBACK", &mqtt.Publish{Topic: "$to/truck/map", Payload: []byte(longPayload), QoS: 1, PacketID: 1})

	// These two sessions leave after one message: the first in the middle of the retained messages,
	// the second in the history.
	for i := range shelfLength {
		s.publish(retained(message(shelf(i), "x", 1)))
	}
	s.readOneAndLeave("browser", "shelf/#", nil)
	s.readOneAndLeave("historian", "bid/#", mqtt.UserProperties(nil).Add("foxmq-from", "0"))
}

// goOnLevel6 makes what the log holds behind the checkpoint at level 6.
func (s *script) goOnLevel6() {
	s.publish(bid(4), bid(5), message("jobs/4", "", 1))
	s.alice.Expect("PUBACK", &mqtt.Publish{Topic: "$to/truck/late", Payload: []byte("late"), QoS: 1, PacketID: 1})
	s.request(3, http.MethodDelete, "/v1/users/bob", nil)
}

func bid(number int) mqtt.Publish {
	return message(fmt.Sprint("bid/", number), fmt.Sprint(100*number), 1)
}

func shelf(i int) string { return fmt.Sprintf("shelf/%02d", i) }

// readOneAndLeave leaves a persistent session that has got one message of its subscription and has
// not acknowledged it.
func (s *script) readOneAndLeave(client, filter string, properties mqtt.UserProperties) {
	p, _ := connect(s.t, s.node(3), mqtt.Connect{
		ClientID: client, SessionExpiry: never, ReceiveMaximum: 1, Will: &mqtt.Will{Topic: "gone"},
	})
	p.Expect("SUBACK 01", &mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: 1}}, UserProperties: properties,
	})
	p.Expect("PUBLISH")
	s.leave(p)
}

// refuse expects a message so many times, and answers it with an error each time.
func (p *peer) refuse(times int, want string) {
	p.t.Helper()
	for range times {
		p.MustSend(&mqtt.Puback{PacketID: p.ExpectMessage(want), Code: mqtt.UnspecifiedError})
	}
}

// accept expects a message and acknowledges it.
func (p *peer) accept(want string) {
	p.t.Helper()
	p.MustSend(&mqtt.Puback{PacketID: p.ExpectMessage(want)})
}

// resume connects a client whose session must be there.
func (s *script) resume(node int, client string) *peer {
	s.t.Helper()
	p, answer := connect(s.t, s.node(node), mqtt.Connect{ClientID: client, SessionExpiry: never})
	s.want(client, answer, "CONNACK present")
	return p
}

// checkPages fails the test unless each node answers with all that the release answered. It may
// add keys.
func (s *script) checkPages(reported map[string]json.RawMessage) {
	for i := range s.nodes {
		for _, path := range s.pages() {
			answer := s.request(i, http.MethodGet, path, nil)
			var got, want any
			if json.Unmarshal(answer, &got) != nil || json.Unmarshal(reported[path], &want) != nil ||
				!includes(got, want) {
				s.t.Errorf("node %d answers %s with\n%s\nwant all of\n%s", i, path, answer, reported[path])
			}
		}
	}
}

// includes reports whether decoded JSON has all keys and values of want. Three keys only have to be
// present: the index moves on, and the end of a ban or timer moves by the time for which the
// cluster was down.
func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, _ := got.(map[string]any)
		for key, value := range want {
			moves := key == "index" || key == "until" || key == "due_at"
			if other, ok := object[key]; !ok || !moves && !includes(other, value) {
				return false
			}
		}
		return true
	case []any:
		list, _ := got.([]any)
		for i := range min(len(list), len(want)) {
			if !includes(list[i], want[i]) {
				return false
			}
		}
		return len(list) == len(want)
	}
	return reflect.DeepEqual(got, want)
}

// checkLevel6 checks the users, the queue and the sessions of level 6. A backup has these too.
func (s *script) checkLevel6() {
	login := func(user, password string) (*peer, string) {
		return connect(s.t, s.node(1), mqtt.Connect{CleanStart: true, Username: user, Password: []byte(password)})
	}
	_, answer := login("alice", "guess")
	s.want("a wrong password", answer, "CONNACK 86")
	_, answer = login("bob", "secret")
	s.want("a removed user", answer, "CONNACK 86")
	alice, answer := login("alice", "secret")
	s.want("a user", answer, "CONNACK")
	alice.Expect("PUBACK 87", &mqtt.Publish{Topic: "lot/closed", QoS: 1, PacketID: 1})
	alice.Subscribe("lot/#", 1)

	worker := s.resume(2, "worker")
	worker.refuse(2, `PUBLISH jobs/2 "" q1 id=7`)
	worker.accept(`PUBLISH jobs/3 "" q1 id=7 expires`)
	worker.accept(`PUBLISH jobs/4 "" q1 id=7`)
	worker.Subscribe("$queue/jobs.dead", 1)
	worker.accept(`PUBLISH jobs/1 "" q1`)
	worker.accept(`PUBLISH jobs/2 "" q1`)

	truck := s.resume(3, "truck")
	truck.accept(fmt.Sprintf("PUBLISH $to/truck/map %q q1", longPayload))
	truck.accept(`PUBLISH $to/truck/late "late" q1`)

	browser := s.resume(0, "browser")
	for i := range shelfLength {
		browser.accept(fmt.Sprintf(`PUBLISH %s "x" q1 retain`, shelf(i)))
	}
}

// checkHistory checks what needs the history, which backups of format 1 lack: readers, and the
// bridge's backlog.
func (s *script) checkHistory() {
	historian := s.resume(1, "historian")
	newcomer, _ := connect(s.t, s.node(2), mqtt.Connect{CleanStart: true})
	newcomer.Expect("SUBACK 01", &mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{{Filter: "bid/#", QoS: 1}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-from", "0"),
	})
	for number := 1; number <= bidCount; number++ {
		m := bid(number)
		historian.accept(kit.Describe(&m))
		newcomer.accept(kit.Describe(&m))
	}

	hook := remotes.Webhook(s.t)
	config := map[string]any{"toml": fmt.Sprintf(bridgeTOML, hook.Addr), "remove": true}
	s.request(0, http.MethodPut, "/v1/bridges/config", config)
	s.request(0, http.MethodPut, "/v1/bridges/archive/resume", nil)
	kit.Await(s.t, "the bridge's backlog", func() bool { return len(hook.Read()) >= bidCount-1 })
	var sent []string
	for _, got := range hook.Read() {
		sent = append(sent, got.Payload)
	}
	slices.Sort(sent) // the bridge keeps the order only within a topic
	s.want("the bridge's backlog", strings.Join(slices.Compact(sent), " "), "200 300 400 500")
}
