package agents

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	keepAlive    = 3                           // seconds
	lease        = 2 * keepAlive * time.Second // an agent trusts a silent connection for as long as the contract allows
	answerWithin = 8 * time.Second             // then an agent tries another node
)

// agent is a client that does one thing at a time, on one goroutine.
type agent struct {
	*Group
	number, node int
	rng          *rand.Rand
	conn         net.Conn // nil while the agent is not connected
	in           *bufio.Reader

	// When the latest ping was sent, and the latest one that was answered; CONNECT counts as one.
	pinged, heard time.Duration

	latest            map[string]Op // by key
	notice            struct{ Token uint64 }
	believed, release *Op // the grant that the agent believes in, and the release that may not have happened yet
	takenOver         *Op // the release that happens at the latest when this connection's CONNECT is ordered
}

// connect connects to some node, unless the agent is connected. It returns false if the group has
// been stopped.
func (a *agent) connect() bool {
	for ; a.conn == nil && a.ctx.Err() == nil; a.node = a.rng.IntN(1 << 16) {
		if conn, err := a.Dial(a.ctx, a.node); err == nil {
			context.AfterFunc(a.ctx, func() { conn.Close() })
			a.conn, a.in, a.pinged, a.heard, a.latest = conn, bufio.NewReader(conn), a.now(), a.now()-1, map[string]Op{}
		}
		p := &mqtt.Connect{
			Version:        mqtt.V5,
			ClientID:       fmt.Sprint(a.Root, a.number),
			CleanStart:     true,
			KeepAlive:      keepAlive,
			ReceiveMaximum: 1,
		}
		if ack, ok := a.ask(p, never).(*mqtt.Connack); !ok || ack.Code.Failed() {
			a.drop()
			pace.Sleep(a.ctx, 100*time.Millisecond)
		} else {
			a.heard, a.takenOver = a.pinged, a.release
		}
	}
	return a.ctx.Err() == nil
}

func (a *agent) drop() {
	a.stopBelieving()
	if a.conn != nil {
		a.conn.Close()
		a.conn = nil
	}
}

// stopBelieving reports whether the agent has believed until now that it holds a claim.
func (a *agent) stopBelieving() (did bool) {
	did = a.believed != nil
	if did {
		a.believed.Until, a.believed = min(a.now(), a.heard+lease), nil
	}
	return did
}

// ask sends a packet and returns the answer, which for a SUBSCRIBE is a notice. If none comes in
// time, it drops the connection and returns nil.
func (a *agent) ask(p mqtt.Packet, within time.Duration) (answer mqtt.Packet) {
	if a.conn != nil {
		_, _ = a.conn.Write(p.Append(nil, mqtt.V5)) // the next read shows a failure
	}
	answer = a.listen(a.now() + within)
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
		wake := a.heard + lease
		if due := a.heard + lease/4; a.pinged == a.heard && a.now() < due {
			wake = due
		} else if a.pinged == a.heard {
			a.pinged = a.now()
			_, _ = a.conn.Write((&mqtt.Pingreq{}).Append(nil, mqtt.V5))
		}
		a.conn.SetReadDeadline(a.began.Add(min(until, wake)))
		if _, err := a.in.Peek(1); errors.Is(err, os.ErrDeadlineExceeded) && a.now() < a.heard+lease {
			continue
		}
		p, err := mqtt.NewReader(a.in, mqtt.V5, 1<<16).Next()
		if ack, ok := p.(*mqtt.Suback); err != nil || p.Type() == mqtt.TypeDisconnect || ok && ack.Codes[0].Failed() {
			a.drop()
		} else if p.Type() == mqtt.TypePingresp {
			a.heard = a.pinged
		} else if m, isMessage := p.(*mqtt.Publish); !ok && (!isMessage || a.receive(m)) {
			return p
		}
	}
	return nil
}

// receive takes a message, and reports whether it is a notice that ends a wait.
func (a *agent) receive(p *mqtt.Publish) bool {
	key, ours := strings.CutPrefix(p.Topic, a.Root+"/")
	a.notice.Token = 0
	if !ours {
		return p.Topic == "$foxmq/snapshot" || json.Unmarshal(p.Payload, &a.notice) == nil && a.notice.Token != 0
	}
	f, _ := mqtt.ParseForward(p.Forward) // the packet decoder has checked the properties
	m := Op{Agent: a.number, Key: key, Value: string(p.Payload), Version: version(f.UserProperties), Return: a.now()}
	a.latest[key] = m
	a.mu.Lock()
	defer a.mu.Unlock()
	if first, again := a.history.Seen[m.Value]; !again {
		a.history.Seen[m.Value] = m
	} else if first.Version != m.Version {
		a.history.Faults = append(a.history.Faults, fmt.Sprintf("published twice: %+v and %+v", first, m))
	}
	return false
}

func version(properties mqtt.UserProperties) string {
	if at := client.TakePosition(&mqtt.Forwarded{UserProperties: properties}); at.Index > 0 {
		return at.String()
	}
	return absent
}

// ordered reports whether a PUBACK with this code tells the outcome of an ordered message.
func ordered(code mqtt.ReasonCode) bool {
	return !code.Failed() || code == mqtt.ImplementationSpecificError
}
