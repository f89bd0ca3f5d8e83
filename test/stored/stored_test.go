package stored

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestAlone opens what a node without an address book stored. From level 6 on, it is checked after
// the rise to the highest level.
func TestAlone(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		dir, reported := unpack(t, r.archive("alone"))
		s := newScript(t, r, cluster.Binary(t), dir, []string{""})
		if r.level6 {
			s.start("--level-delay", "1s")
			s.awaitLevel(level.Highest)
		} else {
			s.start()
		}
		s.waitReady()
		s.checkDataDirs(reported)
	})
}

// TestCluster opens what a cluster of four stored. At first the nodes listen elsewhere than the
// address book says, so each has exactly the stream that it stored. Then the address book is
// corrected, and they find each other.
func TestCluster(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		dir, reported := unpack(t, r.archive("cluster"))
		book := filepath.Join(dir, "address-book.toml")
		var addrs, moves []string
		for _, recorded := range r.addrs() {
			udp := kit.FreeAddr(t, "udp")
			addrs, moves = append(addrs, udp), append(moves, occupy(t, book, recorded), udp)
		}
		s := newScript(t, r, cluster.Binary(t), dir, addrs)
		s.start()
		for i, n := range s.nodes {
			n.Await(fmt.Sprintf("node %d to have the stream up to %v", i, reported.Stream), func() bool {
				return stream(n) == reported.Stream
			})
		}
		move(t, book, moves)
		s.waitReady()
		s.checkDataDirs(reported)
		if r.level8 {
			s.checkFollower(reported.Stream, addrs)
			s.checkTokens(addrs)
		}
		s.awaitOneStream()
	})
}

// addrs returns the members' addresses in the recorded address book.
func (r release) addrs() (addrs []string) {
	for i := range 4 {
		addrs = append(addrs, kit.Loopback(r.firstPort+i))
	}
	return addrs
}

// occupy opens a silent socket at an address of the book, so that the nodes dial nobody else.
// If the test may not listen there, it gives the book another address. It returns the
// socket's address.
func occupy(t *testing.T, book, addr string) string {
	t.Helper()
	socket, err := net.ListenPacket("udp", addr)
	if err != nil {
		if socket, err = net.ListenPacket("udp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
		move(t, book, []string{addr, socket.LocalAddr().String()})
	}
	t.Cleanup(func() { socket.Close() })
	return socket.LocalAddr().String()
}

// move replaces addresses in an address book. addrs has pairs of an old and a new one.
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

// checkDataDirs fails the test unless the nodes have everything that the script left in their
// data directories.
func (s *script) checkDataDirs(reported report) {
	s.check(reported)
	if s.level6 {
		s.checkHistory()
		s.checkReceipts(reported)
	}
}

// check fails the test unless the nodes have the replicated state that the script left.
func (s *script) check(reported report) {
	if s.level6 {
		s.checkPages(reported.Pages)
		if s.level7 {
			s.checkLevel7(reported.Version) // first, since an ID is remembered for only two minutes
		}
		if s.level8 {
			s.checkLevel8()
		}
		if s.level9 {
			s.checkLevel9()
		}
		if s.level10 {
			s.checkLevel10()
		}
		s.checkLevel6()
	} else {
		for i, n := range s.nodes {
			s.want(fmt.Sprint("bans of node ", i), string(get(s.t, n, "/v1/bans")), reported.Bans)
		}
	}
	_, answer := connect(s.t, s.node(0), mqtt.Connect{ClientID: "mallory", CleanStart: true})
	s.want("a banned client", answer, "CONNACK 8a")
	s.publisher, _ = connect(s.t, s.node(0), mqtt.Connect{ClientID: "publisher", CleanStart: true})
	s.checkRetained()
	s.publish(message("work/6", "", 1))
	s.checkSessions()
	s.checkUnreleased()
	s.checkWill()
}

func (s *script) want(what, got, want string) {
	s.t.Helper()
	if got != want {
		s.t.Errorf("%s: got\n%s\nwant\n%s", what, got, want)
	}
}

const allProperties = `with "\x01\x01\x03\x00\ntext/plain\b\x00\vanswer/here\t\x00\x03\x00\x01\xff&\x00\x01k\x00\x01v&\x00\x01k\x00\x01w"`

func (s *script) checkRetained() {
	p, _ := connect(s.t, s.node(1), mqtt.Connect{ClientID: "newcomer", CleanStart: true})
	p.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "#"}}})
	s.publish(message("end", "", 0))
	want := []string{
		`PUBLISH queue/7 "waits" retain expires ` + allProperties,
		`PUBLISH retained/changed "new" retain`,
		`PUBLISH retained/everything "at 2" retain expires ` + allProperties,
		`PUBLISH retained/late "late" retain`,
		`PUBLISH retained/` + strings.Repeat("long", 200) + ` "long" retain`,
		`PUBLISH retained/zero "at 0" retain`,
	}
	for i := 0; s.level6 && i < shelfLength; i++ {
		want = append(want, fmt.Sprintf(`PUBLISH %s "x" retain`, shelf(i)))
	}
	s.want("retained messages", p.until("end"), strings.Join(want, "\n"))
}

// checkSessions has the clients come back to their sessions. Another message to the shared
// subscription shows which member was next.
func (s *script) checkSessions() {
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
		p, answer := connect(s.t, s.node(i), mqtt.Connect{
			Version: client.version, ClientID: client.id, SessionExpiry: never,
		})
		s.want(client.id, answer, "CONNACK present")
		p.MustSend(
			&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "end"}}},
			&mqtt.Publish{Topic: "end"}, // by the same connection, so behind the SUBSCRIBE
		)
		s.want(client.id, p.until("end"), strings.Join(client.waits, "\n"))
	}
}

// checkUnreleased publishes once more what was published at QoS 2 and not released: nobody gets it.
// After a restore it may be a new message, and is delivered.
func (s *script) checkUnreleased() {
	p, _ := connect(s.t, s.node(2), mqtt.Connect{ClientID: "watcher", CleanStart: true})
	p.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "written/#"}}})
	writer, answer := connect(s.t, s.node(3), mqtt.Connect{ClientID: "writer", SessionExpiry: never})
	s.want("writer", answer, "CONNACK present")
	again := &mqtt.Publish{Topic: "written/1", Payload: []byte("x"), QoS: 2, PacketID: 11, Dup: true}
	s.want("publish again", writer.ask(again), "PUBREC #11")
	if s.restored {
		s.want("written", p.until("written/1"), "")
		return
	}

	s.want("release", writer.ask(&mqtt.Pubrel{PacketID: 11}, &mqtt.Pubrel{PacketID: 300}, &mqtt.Pubrel{PacketID: 12}),
		"PUBCOMP #11\nPUBCOMP #300\nPUBCOMP #12 92")
	writer.ask(&mqtt.Publish{Topic: "written/end", QoS: 1, PacketID: 1})
	s.want("written", p.until("written/end"), "")
}

// checkWill ends a session whose will waits: so it goes.
func (s *script) checkWill() {
	p, _ := connect(s.t, s.node(1), mqtt.Connect{ClientID: "mourner", CleanStart: true})
	p.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "will", QoS: 1}}})
	connect(s.t, s.node(0), mqtt.Connect{ClientID: "ghost", CleanStart: true})
	s.want("the will", kit.DescribeFully(p.MustNext()), `PUBLISH will "boo" q1 #1`)
}
