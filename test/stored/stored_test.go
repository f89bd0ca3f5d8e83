package stored

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/cluster"
	"github.com/foxmq/foxmq/test/kit"
)

// TestAlone opens what a node without an address book stored.
func TestAlone(t *testing.T) {
	dir, reported := unpack(t, "alone")
	n := newNode(t, cluster.Binary(t), dir, 0, "")
	n.Start()
	n.WaitReady()
	look(t, []*cluster.Node{n}, reported)
}

// TestCluster opens what a cluster of four stored. At first no member finds another one, since none is where the address
// book says: then each has exactly the stream that it had. Then the address book says where they are.
func TestCluster(t *testing.T) {
	dir, reported := unpack(t, "cluster")
	var nodes []*cluster.Node
	var moves []string
	for i := range 4 {
		udp := kit.FreeAddr(t, "udp")
		nodes = append(nodes, newNode(t, cluster.Binary(t), dir, i, udp))
		moves = append(moves, fmt.Sprintf("127.0.0.1:%d", firstPort+i), udp)
	}
	for _, n := range nodes {
		n.Start()
	}
	for i, n := range nodes {
		kit.Await(t, fmt.Sprintf("node %d has the stream up to %v", i, reported.Stream), func() bool { return stream(n) == reported.Stream })
	}
	move(t, filepath.Join(dir, "address-book.toml"), moves)
	for _, n := range nodes {
		n.WaitReady()
	}
	look(t, nodes, reported)
	kit.Await(t, "all nodes have one stream", func() bool { return agree(nodes) })
}

// move replaces addresses in an address book: each by the one behind it.
func move(t *testing.T, book string, addrs []string) {
	t.Helper()
	before, err := os.ReadFile(book)
	if err == nil {
		err = os.WriteFile(book, []byte(strings.NewReplacer(addrs...).Replace(string(before))), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// look fails the test unless the nodes have all that the script left behind.
func look(t *testing.T, nodes []*cluster.Node, reported report) {
	s := &script{t: t, nodes: nodes}
	for i, n := range nodes {
		if bans := get(t, n, "/v1/bans"); !bytes.Equal(bans, []byte(reported.Bans)) {
			t.Errorf("node %d has the bans %s, want %s", i, bans, reported.Bans)
		}
	}
	_, answer := connect(s.t, s.node(0), mqtt.Connect{ClientID: "mallory", CleanStart: true})
	s.want("a banned client", answer, "CONNACK 8a")
	s.publisher, _ = connect(s.t, s.node(0), mqtt.Connect{ClientID: "publisher", CleanStart: true})
	s.lookForRetained()
	s.publish(message("work/6", "", 1))
	s.lookForQueues()
	s.lookForUnreleased()
	s.lookForWill()
}

func (s *script) want(what, got, want string) {
	s.t.Helper()
	if got != want {
		s.t.Errorf("%s: got\n%s\nwant\n%s", what, got, want)
	}
}

const allProperties = `with "\x01\x01\x03\x00\ntext/plain\b\x00\vanswer/here\t\x00\x03\x00\x01\xff&\x00\x01k\x00\x01v&\x00\x01k\x00\x01w"`

func (s *script) lookForRetained() {
	p, _ := connect(s.t, s.node(1), mqtt.Connect{ClientID: "newcomer", CleanStart: true})
	p.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "#"}}})
	s.publish(message("end", "", 0))
	s.want("retained messages", p.until("end"), strings.Join([]string{
		`PUBLISH queue/7 "waits" retain expires ` + allProperties,
		`PUBLISH retained/changed "new" retain`,
		`PUBLISH retained/everything "at 2" retain expires ` + allProperties,
		`PUBLISH retained/late "late" retain`,
		`PUBLISH retained/` + strings.Repeat("long", 200) + ` "long" retain`,
		`PUBLISH retained/zero "at 0" retain`,
	}, "\n"))
}

// lookForQueues has the clients come back to their sessions. Another message to the shared subscription shows whose turn it
// was.
func (s *script) lookForQueues() {
	reader := []string{
		`PUBLISH queue/2 "sent" q1 #2 dup id=7`, `PUBREL #3`, `PUBLISH queue/4 "sent" q2 #4 dup id=7`,
		`PUBLISH queue/6 "waits" q1 #5 id=7`, `PUBLISH queue/7 "waits" q2 #6 retain id=7 expires ` + allProperties,
	}
	for i := range tailLength {
		reader = append(reader, fmt.Sprintf("PUBLISH queue/tail %q q1 #%d id=7", tailText(i), 7+i))
	}
	for i, client := range []struct {
		id      string
		version mqtt.Version
		waits   []string
	}{
		{"reader", mqtt.V5, reader},
		{"old", mqtt.V311, []string{`PUBLISH late/1 "connected when the nodes die" q1 #1`}},
		{"cut", mqtt.V5, []string{`PUBLISH late/1 "connected when the nodes die" q1 #1 dup id=7`}},
		{"alpha", mqtt.V5, []string{`PUBLISH work/1 "" q1 #1 id=7`, `PUBLISH work/4 "" q1 #2 id=7`}},
		{"beta", mqtt.V5, []string{`PUBLISH work/2 "" q1 #1 id=7`, `PUBLISH work/5 "" q1 #2 id=7`}},
		{"gamma", mqtt.V5, []string{`PUBLISH work/3 "" q1 #1 id=7`, `PUBLISH work/6 "" q1 #2 id=7`}},
	} {
		p, answer := connect(s.t, s.node(i), mqtt.Connect{Version: client.version, ClientID: client.id, SessionExpiry: never})
		s.want(client.id, answer, "CONNACK present")
		p.MustSend(
			&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "end"}}},
			&mqtt.Publish{Topic: "end"}, // by the same connection, so behind the SUBSCRIBE
		)
		s.want(client.id, p.until("end"), strings.Join(client.waits, "\n"))
	}
}

// lookForUnreleased publishes once more what was published at QoS 2 and not released: nobody gets it.
func (s *script) lookForUnreleased() {
	p, _ := connect(s.t, s.node(2), mqtt.Connect{ClientID: "watcher", CleanStart: true})
	p.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "written/#"}}})
	writer, answer := connect(s.t, s.node(3), mqtt.Connect{ClientID: "writer", SessionExpiry: never})
	s.want("writer", answer, "CONNACK present")
	again := &mqtt.Publish{Topic: "written/1", QoS: 2, PacketID: 11, Dup: true}
	s.want("publish again", writer.ask(again), "PUBREC #11")
	s.want("release", writer.ask(&mqtt.Pubrel{PacketID: 11}, &mqtt.Pubrel{PacketID: 300}, &mqtt.Pubrel{PacketID: 12}),
		"PUBCOMP #11\nPUBCOMP #300\nPUBCOMP #12 92")
	writer.ask(&mqtt.Publish{Topic: "written/end", QoS: 1, PacketID: 1})
	s.want("written", p.until("written/end"), "")
}

// lookForWill ends a session whose will waits: so it goes.
func (s *script) lookForWill() {
	p, _ := connect(s.t, s.node(1), mqtt.Connect{ClientID: "mourner", CleanStart: true})
	p.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "will", QoS: 1}}})
	connect(s.t, s.node(0), mqtt.Connect{ClientID: "ghost", CleanStart: true})
	s.want("the will", kit.DescribeFully(p.MustNext()), `PUBLISH will "boo" q1 #1`)
}
