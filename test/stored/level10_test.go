package stored

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// This file has the part of the script that needs machine level 10, and the checks of what
// it stores.

const (
	keyedGroup  = "$share/foxmq-by-topic.doors/door"
	doorCount   = 3
	cleanBridge = "[[bridge]]\nname = 'clean'\nin = [{ from = 'far/#' }]\n" +
		"mqtt = { url = 'mqtt://%s', clean = 'both' }\n"
)

// prepareLevel10 writes a user of users.toml before the nodes start. Backups keep his rules.
func (s *script) prepareLevel10() {
	file := filepath.Join(s.dir, "users.toml")
	s.foxmq("user", "add", "frank", "secret", "--output-file", file)

	// A node keeps nothing of a user whom nothing restricts.
	text, err := os.ReadFile(file)
	kit.Must(s.t, err)
	kit.Must(s.t, os.WriteFile(file, append(text, "max-connections = 1\n"...), 0o600))
}

// beginLevel10 makes what the checkpoint holds at level 10.
func (s *script) beginLevel10() {
	s.addCleanBridge()
	s.suspendMember()

	// The second member joins during a backlog, and gives it back.
	member := mqtt.Subscription{Filter: keyedGroup, QoS: 1}
	s.leave(s.session(1, "porter", member))
	s.publish(door(1), door(2))
	s.borrowBacklog(2, member)

	// The job is blamed for a crash. The worker that remains is stopping.
	s.request(1, http.MethodPut, "/v1/queues/renders", map[string]any{"filter": "render", "expiry": uint32(never)})
	crasher, _ := connect(s.t, s.node(1), mqtt.Connect{CleanStart: true, Will: &mqtt.Will{Topic: "gone"}})
	crasher.joinRenders("job=1")
	s.publish(message("render", "blamed", 1))
	crasher.Expect(`PUBLISH render "blamed" q1`)
	s.leave(crasher)

	stopping := s.session(2, "stopping")
	stopping.joinRenders("keep-jobs=only")
	s.leave(stopping)
}

// addCleanBridge adds a bridge, and pauses it so that it connects to nothing when the data is opened.
func (s *script) addCleanBridge() {
	var config struct{ TOML string }
	kit.Must(s.t, json.Unmarshal(s.request(0, http.MethodGet, "/v1/bridges/config", nil), &config))

	noBroker := remotes.Webhook(s.t)
	text := config.TOML + "\n" + fmt.Sprintf(cleanBridge, noBroker.Addr)
	s.request(0, http.MethodPut, "/v1/bridges/config", map[string]any{"toml": text})
	s.request(0, http.MethodPut, "/v1/bridges/clean/pause", nil)
}

// suspendMember leaves a member of a shared subscription that has lost its permission. The message
// that it held shows when it is suspended, by going to the other member.
func (s *script) suspendMember() {
	s.foxmq("user", "add", "--cluster", "erin", "secret", "--admin-addr", s.node(0).Admin)
	s.permitErin("all #")
	erin := s.connectErin("CONNACK")
	erin.Subscribe("$share/shifts/shift", 1)
	s.publish(message("shift", "returned", 1))
	erin.Expect(`PUBLISH shift "returned" q1`)

	relief, _ := connect(s.t, s.node(1), mqtt.Connect{CleanStart: true, Will: &mqtt.Will{Topic: "gone"}})
	relief.Subscribe("$share/shifts/shift", 1)
	s.permitErin("all gone")
	relief.accept(`PUBLISH shift "returned" q1`)
	relief.Expect("PUBACK", instructed(message("pump", "", 1))) // so the acknowledgement is ordered

	s.leave(relief)
	s.leave(erin)
}

// borrowBacklog lets the second member of the keyed group take so many messages, and leave without
// acknowledging them.
func (s *script) borrowBacklog(count int, subscriptions ...mqtt.Subscription) {
	deputy := s.session(2, "deputy", subscriptions...)
	for range count {
		deputy.Expect("PUBLISH")
	}
	s.leave(deputy)
}

// goOnLevel10 makes what the log holds behind the checkpoint at level 10.
func (s *script) goOnLevel10() {
	s.publish(door(doorCount))
	s.borrowBacklog(doorCount)
}

// checkLevel10 checks what level 10 stored, and the pages do not show. A backup has all of it too.
func (s *script) checkLevel10() {
	newcomer, _ := connect(s.t, s.node(3), mqtt.Connect{CleanStart: true})
	newcomer.Subscribe(keyedGroup, 1)
	for i := range doorCount {
		newcomer.accept(kit.Describe(new(door(i + 1))))
	}

	// The stopping worker is there first, and must leave the job to the other one.
	s.resume(2, "stopping")
	worker, _ := connect(s.t, s.node(2), mqtt.Connect{CleanStart: true})
	worker.joinRenders("job=1")
	job := worker.Expect(`PUBLISH render "blamed" q1`).(*mqtt.Publish)
	s.want("the blamed job's attempt", mqtt.UserProperties(job.Forward).Get("foxmq-attempt"), "2")

	// The message waits for the suspended member, since the group has no other.
	s.permitErin("all #")
	newcomer.Expect("PUBACK", instructed(message("shift", "waits", 1)))
	s.connectErin("CONNACK present").accept(`PUBLISH shift "waits" q1`)

	s.checkUserRules()
}

// checkUserRules fails the test unless each node has the rules of the user of users.toml. After a
// restore, only the backup can have brought them.
func (s *script) checkUserRules() {
	files, _ := filepath.Glob(filepath.Join(s.dir, "data", "*", "user-rules.json"))
	if len(files) < len(s.nodes) {
		s.t.Errorf("%d nodes have only these files with rules: %q", len(s.nodes), files)
	}

	for _, file := range files {
		rules, err := os.ReadFile(file)
		if !strings.Contains(string(rules), "frank") {
			s.t.Errorf("%s lacks the user: %s %v", file, rules, err)
		}
	}
}

func (s *script) permitErin(rule string) {
	s.foxmq("user", "permit", "--cluster", "erin", rule, "--admin-addr", s.node(0).Admin)
}

// connectErin uses the node that changes her rules, which is the first to know them.
func (s *script) connectErin(want string) *peer {
	p, answer := connect(s.t, s.node(0), mqtt.Connect{
		ClientID: "erin", SessionExpiry: never, Username: "erin", Password: []byte("secret"),
		Will: &mqtt.Will{Topic: "gone"},
	})
	s.want("a member of a group", answer, want)
	return p
}

func (p *peer) joinRenders(option string) {
	p.t.Helper()
	join := subscription("$queue/renders", option)
	join.Subscriptions[0].QoS = 1
	p.Expect("SUBACK 01", join)
}

func door(number int) mqtt.Publish { return message("door", fmt.Sprint(number), 1) }
