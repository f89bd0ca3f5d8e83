package agents

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	keepAlive    = 3 // seconds
	pingEvery    = keepAlive * time.Second / 2
	shortLease   = 2 * keepAlive * time.Second // the default of release 0.3.0
	defaultLease = shortLease + 3*time.Second
	answerWithin = 8 * time.Second // then an agent tries another node
	subackWithin = 4 * time.Second // likewise

	awaitedID = 2 // the packet identifier of a SUBSCRIBE whose answer is its SUBACK, not a notice
)

// agent is a client that does one thing at a time, on one goroutine.
type agent struct {
	*Group
	number, node int
	rng          *rand.Rand

	clientID      string
	user          string // "" for an anonymous client
	willTopic     string // "" for no will; the payload is the connection's name
	sessionExpiry uint32 // seconds; 0 for a clean session
	resumeKey     string // for foxmq-resume, or ""
	dismissable   bool   // an operator may disconnect the agent, which erases its key

	conn  net.Conn // nil while the agent is not connected
	in    *bufio.Reader
	level uint64 // the machine level in the latest CONNACK
	dials int

	// When the latest ping was sent, and the latest one that was answered; CONNECT counts as one.
	pinged, heard time.Duration

	latest            map[string]Op // by key
	token, announced  uint64        // the latest token that it got, and that its watch saw
	wanted            *Op           // the grant that the agent waits for
	believed, release *Op           // the grant that it believes in, and the release that may not have happened yet
	takenOver         *Op           // the release that happens at the latest when this connection's CONNECT is ordered
}

// connect connects to some node, unless the agent is connected. It returns false if the group has
// been stopped.
func (a *agent) connect() bool {
	for ; a.conn == nil && a.ctx.Err() == nil; a.node = a.rng.IntN(1 << 16) {
		a.dials++
		if conn, err := a.Dial(a.ctx, a.node); err == nil {
			context.AfterFunc(a.ctx, func() { conn.Close() })
			a.conn, a.in, a.pinged, a.heard, a.latest = conn, bufio.NewReader(conn), a.now(), a.now()-1, map[string]Op{}
		}
		p := &mqtt.Connect{
			Version:        mqtt.V5,
			ClientID:       a.clientID,
			CleanStart:     a.sessionExpiry == 0,
			SessionExpiry:  a.sessionExpiry,
			KeepAlive:      keepAlive,
			ReceiveMaximum: 1,
			HasUsername:    a.user != "",
			Username:       a.user,
		}
		if a.user != "" && a.TellerPassword != "" {
			p.HasPassword = true
			p.Password = []byte(a.TellerPassword)
		}
		if a.willTopic != "" {
			p.Will = &mqtt.Will{Topic: a.willTopic, Payload: []byte(a.connectionName()), QoS: 1}
		}
		if ack, ok := a.ask(p, never).(*mqtt.Connack); !ok || ack.Code.Failed() {
			a.drop()
			pace.Sleep(a.ctx, 100*time.Millisecond)
		} else {
			a.heard, a.takenOver = a.pinged, a.release
			a.level, _ = strconv.ParseUint(ack.UserProperties.Get("foxmq-level"), 10, 64)
		}
	}
	return a.ctx.Err() == nil
}

// connectionName tells the latest connection from all others of the group.
func (a *agent) connectionName() string { return fmt.Sprint(a.clientID, " ", a.dials) }

// lease returns how long the agent trusts a silent connection: as long as the contract allows.
func (a *agent) lease() time.Duration {
	if a.level < level.ResumedClaims {
		return shortLease
	}
	return defaultLease
}

// noteLoss records that the connection has ended although the agent has not closed it.
func (a *agent) noteLoss(cause string) {
	op := cmp.Or(a.believed, a.wanted)
	if op != nil && a.Reconnects && a.ctx.Err() == nil {
		op.Loss = cause
		op.Reserved = a.heard + a.lease()
	}
}

// abandon leaves the connection without closing it, like a client whose address has changed.
func (a *agent) abandon() {
	a.noteLoss(abandoned)
	a.conn = nil
	a.drop()
}

func (a *agent) drop() {
	a.stopBelieving()
	if a.wanted != nil {
		a.wanted.Until = a.now()
		a.wanted = nil
	}
	if a.conn != nil {
		a.conn.Close()
		a.conn = nil
	}
}

// stopBelieving reports whether the agent has believed until now that it holds a claim.
func (a *agent) stopBelieving() (did bool) {
	did = a.believed != nil
	if did {
		a.believed.Until, a.believed = min(a.now(), a.heard+a.lease()), nil
	}
	return did
}

func (a *agent) send(p mqtt.Packet) {
	if a.conn != nil {
		_, _ = a.conn.Write(p.Append(nil, mqtt.V5)) // the next read shows a failure
	}
}

// subscribe waits for the SUBACK. If none comes in time, it drops the connection.
func (a *agent) subscribe(p *mqtt.Subscribe) {
	p.PacketID = awaitedID
	a.ask(p, subackWithin)
}

// ask sends a packet and returns the answer, which for a SUBSCRIBE is a notice. If none comes in
// time, it drops the connection and returns nil.
func (a *agent) ask(p mqtt.Packet, within time.Duration) mqtt.Packet {
	a.send(p)
	return a.awaitAnswer(within)
}

func (a *agent) awaitAnswer(within time.Duration) mqtt.Packet {
	answer := a.listen(a.now() + within)
	if answer == nil {
		a.drop()
	}
	// Only an ordered answer shows that the CONNECT is ordered, since a node without a quorum sends
	// CONNACK before that.
	ack, isAck := answer.(*mqtt.Puback)
	if _, isNotice := answer.(*mqtt.Publish); a.takenOver != nil && (isNotice || isAck && ordered(ack.Code)) {
		a.takenOver.Return = a.now()
		a.takenOver = nil
		a.release = nil
	}
	return answer
}

// listen pings and takes messages until an answer comes. It returns nil if the time is over or the
// connection is lost.
func (a *agent) listen(until time.Duration) mqtt.Packet {
	for a.conn != nil && a.now() < until {
		wake := a.heard + a.lease()
		if due := a.heard + pingEvery; a.pinged == a.heard && a.now() < due {
			wake = due
		} else if a.pinged == a.heard {
			a.pinged = a.now()
			a.send(&mqtt.Pingreq{})
		}
		a.conn.SetReadDeadline(a.began.Add(min(until, wake)))
		if _, err := a.in.Peek(1); errors.Is(err, os.ErrDeadlineExceeded) && a.now() < a.heard+a.lease() {
			continue
		}
		p, err := mqtt.NewReader(a.in, mqtt.V5, 1<<16).Next()
		if errors.Is(err, io.EOF) {
			a.noteLoss(closed)
		}
		if err != nil {
			a.drop()
		} else if a.handle(p) {
			return p
		}
	}
	return nil
}

// handle takes a packet, and reports whether it is an answer.
func (a *agent) handle(p mqtt.Packet) bool {
	switch p := p.(type) {
	case *mqtt.Publish:
		return a.receive(p)
	case *mqtt.Pingresp:
		a.heard = a.pinged
	case *mqtt.Disconnect:
		if p.Code == mqtt.ImplementationSpecificError {
			a.count(missedDeadlines)
		}
		a.noteLoss(p.Code.String())
		a.drop()
	case *mqtt.Suback:
		if !p.Codes[0].Failed() {
			return p.PacketID == awaitedID
		}
		a.drop()
	default:
		return true
	}
	return false
}

// receive takes a message, and reports whether it is a notice that ends a wait.
func (a *agent) receive(p *mqtt.Publish) bool {
	if strings.HasPrefix(p.Topic, ownedPrefix) {
		a.receiveOwned(p)
		return false
	}

	key, ours := strings.CutPrefix(p.Topic, a.Root+"/")
	if !ours {
		return a.receiveNotice(p)
	}
	if key == jobsKey {
		a.receiveJob(p)
		return false
	}

	if len(p.Payload) == 0 {
		delete(a.latest, key)
		return false
	}

	f, _ := mqtt.ParseForward(p.Forward) // the packet decoder has checked the properties
	m := Op{Agent: a.number, Key: key, Value: string(p.Payload), Version: version(f.UserProperties), Return: a.now()}
	a.latest[key] = m
	a.mu.Lock()
	defer a.mu.Unlock()
	if first, again := a.history.Seen[m.Value]; !again {
		a.history.Seen[m.Value] = m
	} else if first.Version != m.Version {
		a.history.faultf("published twice: %+v and %+v", first, m)
	}
	return false
}

// receiveNotice takes a notice, and reports whether it ends a wait.
func (a *agent) receiveNotice(p *mqtt.Publish) bool {
	var notice struct {
		State, Name string
		Token       uint64
	}
	_ = json.Unmarshal(p.Payload, &notice) // that of a vacant name is empty

	switch {
	case strings.HasPrefix(p.Topic, topic.HolderPrefix):
		a.announced = max(a.announced, notice.Token)
	case notice.State == "held":
		a.token = notice.Token
		return true
	case notice.State == "waiting" && a.wanted != nil:
		a.wanted.Queued = a.now()
	case notice.State == "ended" && a.believed != nil && a.believed.Key == notice.Name:
		a.faultf("told that a claim has ended while it is held: %+v", *a.believed)
	}
	return p.Topic == "$foxmq/snapshot"
}

func position(properties mqtt.UserProperties) client.Position {
	return client.TakePosition(&mqtt.Forwarded{UserProperties: properties})
}

func version(properties mqtt.UserProperties) string {
	if at := position(properties); at.Index > 0 {
		return at.String()
	}
	return absent
}

// ordered reports whether a PUBACK with this code tells the outcome of an ordered message.
func ordered(code mqtt.ReasonCode) bool {
	return !code.Failed() || code == mqtt.ImplementationSpecificError
}
