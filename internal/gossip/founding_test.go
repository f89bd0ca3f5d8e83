package gossip

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/test/kit"
)

// seeker is a node without data whose address book was edited.
type seeker struct {
	*node
	ended chan error // receives the result of Run
}

// seek starts a seeker.
func seek(t *testing.T, cfg setup) *seeker {
	t.Helper()
	cfg.Empty = true
	n := prepare(t, cfg)
	s := &seeker{n, make(chan error, 1)}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { s.ended <- s.Run(ctx); close(done) }()
	n.stop = func() { cancel(); <-done }
	t.Cleanup(n.stop)
	return s
}

// awaitFounded returns the book with which the seeker must restart.
func (s *seeker) awaitFounded(t *testing.T) *addressbook.Book {
	t.Helper()
	select {
	case err := <-s.ended:
		founded, ok := errors.AsType[*FoundedError](err)
		if !ok {
			t.Fatalf("ended with %v", err)
		}
		return founded.Book
	case <-time.After(patience):
		t.Fatalf("it learns nothing; log: %v", s.logs.All())
		return nil
	}
}

// town is a cluster whose members have changed their addresses since it was founded. All but the
// last one are running.
type town struct {
	members       []member
	founding, now *addressbook.Book
	last          setup // of the missing member
}

func newTown(t *testing.T, n int) *town {
	members, sockets := newMembers(t, n)
	c := &town{members: members, now: newBook(members)}
	c.founding = at(c.now, 0, "founder:1")
	c.last = setup{Book: c.now, Self: n - 1, Config: Config{Key: members[n-1].key, Conn: sockets[n-1]}}
	for _, s := range sockets[:n-1] {
		s.Close()
	}
	return c
}

// config returns the configuration of a member that knows the cluster and has events.
func (c *town) config(self int) setup {
	return setup{
		Book:   c.now,
		Self:   self,
		Config: Config{Cluster: c.founding, Key: c.members[self].key, Listen: c.members[self].addr},
	}
}

// TestANodeWithoutDataLearnsWhatItsClusterIs: enough members send it the founding book, and it
// restarts with another member number.
func TestANodeWithoutDataLearnsWhatItsClusterIs(t *testing.T) {
	c := newTown(t, 4)
	m := c.now.Members
	c.last.Book, c.last.Self = &addressbook.Book{Members: []addressbook.Member{m[3], m[2], m[1], m[0]}}, 0
	s := seek(t, c.last)
	var others []*node
	for i := range 3 {
		others = append(others, run(t, c.config(i)))
	}
	got := s.awaitFounded(t)
	if got.Hash() != c.founding.Hash() {
		t.Fatalf("learnt %+v", got)
	}
	cfg := c.config(3)
	cfg.Empty = true
	again := run(t, cfg)
	for _, n := range others {
		exchange(t, n, again, &event.Message{})
		exchange(t, again, n, &event.Message{})
		if s := n.Peers()[2]; s.Malformed+s.Breaches+s.Crowdings+s.RequestsDelayed > 0 || s.KeptAway > 0 {
			t.Errorf("the newcomer is held against it: %+v", s)
		}
	}
}

// TestNodeThatCannotDialLearnsTheFoundingBook: a node that cannot dial its peers learns the
// founding book when they dial it.
func TestNodeThatCannotDialLearnsTheFoundingBook(t *testing.T) {
	c := newTown(t, 2)
	c.last.Book = at(c.now, 0, deadAddr(t))
	s := seek(t, c.last)
	run(t, c.config(0))
	if got := s.awaitFounded(t); got.Hash() != c.founding.Hash() {
		t.Errorf("learnt %+v", got)
	}
}

// TestOneLiarDoesNotMislead: one false answer neither convinces the node nor keeps it from learning
// the right book.
func TestOneLiarDoesNotMislead(t *testing.T) {
	c := newTown(t, 4)
	s := seek(t, c.last)
	liar := c.config(0)
	liar.Cluster = at(c.founding, 2, "lies:1")
	run(t, liar)
	run(t, c.config(1))
	kit.Await(t, "both have been asked", func() bool {
		return s.logs.FilterMessage("received the founding address book from peer").Len() > 1
	})
	select {
	case err := <-s.ended:
		t.Fatalf("ended with %v", err)
	default:
	}
	run(t, c.config(2))
	if got := s.awaitFounded(t); got.Hash() != c.founding.Hash() {
		t.Errorf("learnt %+v", got)
	}
}

// TestMembersWithoutEventsDoNotCount: answers of members without events do not count until these
// have some. Another member is missing.
func TestMembersWithoutEventsDoNotCount(t *testing.T) {
	c := newTown(t, 3)
	s := seek(t, c.last)
	var holds atomic.Bool
	cfg := c.config(0)
	cfg.Holds = holds.Load
	run(t, cfg)
	line := fields(s.awaitLog(t, "received the founding address book from peer"))
	if line["holds_events"] != false || line["told"] != int64(0) || line["needed"] != int64(1) {
		t.Errorf("logged %v", line)
	}
	holds.Store(true)
	if got := s.awaitFounded(t); got.Hash() != c.founding.Hash() {
		t.Errorf("learnt %+v", got)
	}
}

// TestNodeOfANewClusterAdoptsTheBookOfAllOthers: a node with an edited book restarts in a new
// cluster without events.
func TestNodeOfANewClusterAdoptsTheBookOfAllOthers(t *testing.T) {
	c := newTown(t, 4)
	s := seek(t, c.last)
	for i := range 3 {
		select {
		case err := <-s.ended:
			t.Fatalf("with %d others, ended with %v", i, err)
		default:
		}
		cfg := c.config(i)
		cfg.Empty = true
		run(t, cfg)
	}
	if got := s.awaitFounded(t); got.Hash() != c.founding.Hash() {
		t.Errorf("learnt %+v", got)
	}
}

// TestTwoNodesWithoutEventsDoNotSwapBooks: of two nodes without events, only one adopts the other's
// book; otherwise they would swap clusters.
func TestTwoNodesWithoutEventsDoNotSwapBooks(t *testing.T) {
	c := newTown(t, 2)
	cfg := c.config(0)
	nodes := []*seeker{seek(t, c.last), seek(t, cfg)}
	books := []*addressbook.Book{c.now, c.founding}
	first, second := c.now.Hash(), c.founding.Hash()
	stays := 0
	if bytes.Compare(second[:], first[:]) < 0 {
		stays = 1
	}
	if got := nodes[1-stays].awaitFounded(t); got.Hash() != books[stays].Hash() {
		t.Errorf("learnt %+v", got)
	}
	select {
	case err := <-nodes[stays].ended:
		t.Errorf("the other ended with %v", err)
	default:
	}
}

// TestTheLastOneWithEventsIsFollowed: the only member with events is followed once all members are
// up, and the others have said that they have none.
func TestTheLastOneWithEventsIsFollowed(t *testing.T) {
	c := newTown(t, 4)
	c.last.Absent = func() []int { return []int{0, 1} }
	s := seek(t, c.last)
	run(t, c.config(0))
	s.awaitLog(t, "received the founding address book from peer")
	select {
	case err := <-s.ended:
		t.Fatalf("while a member is missing, ended with %v", err)
	default:
	}
	cfg := c.config(1)
	cfg.Cluster, cfg.Empty = at(c.founding, 2, "edited:1"), true // it holds nothing, so its book does not matter
	run(t, cfg)
	if got := s.awaitFounded(t); got.Hash() != c.founding.Hash() {
		t.Errorf("learnt %+v", got)
	}
}

// TestTwoHalvesWithoutEventsAgree: a new cluster of which half of the nodes got an edited book.
func TestTwoHalvesWithoutEventsAgree(t *testing.T) {
	c := newTown(t, 4)
	last := c.config(3)
	last.Listen, last.Conn = "", c.last.Conn
	books := []*addressbook.Book{c.now, c.founding}
	first, second := c.now.Hash(), c.founding.Hash()
	stays := 0
	if bytes.Compare(second[:], first[:]) < 0 {
		stays = 1
	}
	var nodes []*seeker
	for i, cfg := range []setup{c.config(0), c.config(1), c.config(2), last} {
		cfg.Cluster = books[i%2]
		cfg.Absent = func() []int { return []int{(i + 1) % 4, (i + 3) % 4} }
		nodes = append(nodes, seek(t, cfg))
	}
	for i, n := range nodes {
		if i%2 == stays {
			continue
		}
		if got := n.awaitFounded(t); got.Hash() != books[stays].Hash() {
			t.Errorf("node %d learnt %+v", i, got)
		}
	}
	for i, n := range nodes {
		select {
		case err := <-n.ended:
			t.Errorf("node %d ended with %v", i, err)
		default:
		}
	}
}

// TestNodeWithEventsKeepsItsCluster: a node with events keeps its founding book,
// whatever the others say.
func TestNodeWithEventsKeepsItsCluster(t *testing.T) {
	c := newTown(t, 2)
	c.last.Holds = func() bool { return true }
	s := seek(t, c.last)
	n := run(t, c.config(0))
	for _, n := range []*node{s.node, n} {
		n.awaitLog(t, "peer has another address book")
	}
	if asked := s.logs.FilterMessage("received the founding address book from peer").Len(); asked > 0 {
		t.Error("it asks")
	}
}

func TestAClusterOfOtherMembersIsNamed(t *testing.T) {
	c := newTown(t, 3)
	s := seek(t, c.last)
	cfg := c.config(0)
	cfg.Book = newBook([]member{c.members[0], {newKey(t), "replaced:1"}, c.members[2]})
	cfg.Cluster = cfg.Book
	run(t, cfg)
	line := fields(s.awaitLog(t, "peer's cluster has other members than this node's address book"))
	if line["peer"] != int64(0) || line["error"] == "" {
		t.Errorf("logged %v", line)
	}
	if s := s.Peers()[0]; s.Malformed != 0 || s.KeptAway > 0 {
		t.Errorf("it is taken for a liar: %+v", s)
	}
}

// TestAnOldProgramIsNotAsked: the log says what to do instead.
func TestAnOldProgramIsNotAsked(t *testing.T) {
	members, sockets := newMembers(t, 2)
	sockets[1].Close()
	s := seek(t, setup{Book: newBook(members), Config: Config{Key: members[0].key, Conn: sockets[0]}})
	conn, err := intrudeAs(t, members[0].addr, members[1].key, protocol2)
	if err != nil {
		t.Fatal(err)
	}
	stream := say(t, conn, greeting(s.node, func(h *hello) { h.Book[0]++ }))
	if theirs, err := readHello(stream); err != nil || theirs.Book != s.book {
		t.Fatalf("answered with %+v, %v", theirs, err)
	}
	if got := fields(s.awaitLog(t, "peer has another address book")); got["hint"] == nil {
		t.Errorf("logged %v", got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err = conn.AcceptStream(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("it asks, or hangs up: %v", err)
	}
}

// TestNonsenseAboutTheFoundingBookIsPunished: a malformed answer is treated like any
// malformed message.
func TestNonsenseAboutTheFoundingBookIsPunished(t *testing.T) {
	members, sockets := newMembers(t, 2)
	sockets[1].Close()
	book := newBook(members)
	founding := at(book, 1, "founder:1")
	s := seek(t, setup{Book: book, Config: Config{Key: members[0].key, Conn: sockets[0]}})
	conn, err := intrude(t, members[0].addr, members[1].key)
	if err != nil {
		t.Fatal(err)
	}
	say(t, conn, greeting(s.node, func(h *hello) { h.Book = founding.Hash() }))
	stream, err := conn.AcceptStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if request, err := io.ReadAll(stream); err != nil || !bytes.Equal(request, frameOf([]byte(foundingRequest))) {
		t.Errorf("asked %q, %v", request, err)
	}
	if _, err = stream.Write(append([]byte{statusAnswered, 1}, book.Encode()...)); err != nil {
		t.Fatal(err)
	}
	_ = stream.Close()
	if err := endOf(t, conn); !closedWith(err, codeMalformed) {
		t.Errorf("ended with %v", err)
	}
	if p := s.Peers()[0]; p.Malformed != 1 || p.KeptAway <= 0 {
		t.Errorf("got %+v", p)
	}
}

// TestWaitingForTheFoundingBookCostsNobodyItsPlace: for two minutes of virtual time only one of two
// required members is up.
func TestWaitingForTheFoundingBookCostsNobodyItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, members := newWorld(time.Millisecond), simulatedMembers(t, 4)
		now := newBook(members)
		founding := at(now, 0, "founder:1")
		config := func(self int) setup {
			return setup{
				Book: now, Self: self,
				Config: Config{
					Cluster: founding, Key: members[self].key, Conn: w.socket(t, members[self].addr),
					MinBackoff: 50 * time.Millisecond, MaxBackoff: 2 * time.Second,
				},
			}
		}
		cfg := config(3)
		cfg.Cluster = now
		s := seek(t, cfg)
		n := run(t, config(0))
		time.Sleep(2 * time.Minute)
		for _, n := range []*node{s.node, n} {
			for _, s := range n.Peers() {
				if s.Malformed+s.Breaches+s.Crowdings+s.RequestsDelayed > 0 || s.KeptAway > 0 {
					t.Errorf("of %d: %+v", n.cfg.Self, s)
				}
			}
		}
		start := time.Now()
		run(t, config(1))
		if got := s.awaitFounded(t); got.Hash() != founding.Hash() {
			t.Errorf("learnt %+v", got)
		}
		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("took %v", took)
		}
	})
}

func FuzzFoundingAnswer(f *testing.F) {
	book, _, err := addressbook.Generate([]string{"a:1", "b:1"})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte{})
	f.Add([]byte{1})
	f.Add(append([]byte{0}, book.Encode()...))
	f.Add(append([]byte{2}, book.Encode()...))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, hash := range [][32]byte{book.Hash(), sum(b)} {
			got, holds, err := decodeFounding(b, hash)
			switch {
			case err != nil && !errors.Is(err, errAnswer):
				t.Errorf("%x is not the peer's fault: %v", b, err)
			case err == nil && (got.Hash() != hash || holds != (b[0] == 1)):
				t.Errorf("%x is read as %+v, %v", b, got, holds)
			}
		}
	})
}

// sum returns the hash of the book that an answer may hold.
func sum(b []byte) [32]byte { return sha256.Sum256(b[min(len(b), 1):]) }
