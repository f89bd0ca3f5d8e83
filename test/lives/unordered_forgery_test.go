package lives

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// forgery changes a frame of unordered messages, which begins with its length. It cannot add bytes,
// since the member counts those that the follower confirms.
type forgery func(frame []byte)

// The layout of such a frame, from docs/internals/wire.md.
const (
	kindAt         = 4
	signedHeaderAt = kindAt + 1 + 4 + len(event.Signature{})

	unsignedKind, signedKind, unknownKind = 6, 7, 0xff
)

// copyFrames copies the frames of a bypass, and applies the tap's forgery to those with messages.
func (t *tap) copyFrames(to io.Writer, from *bufio.Reader) error {
	for {
		length, err := from.Peek(kindAt)
		if err != nil {
			return err
		}
		frame := make([]byte, kindAt+binary.BigEndian.Uint32(length))
		if _, err := io.ReadFull(from, frame); err != nil {
			return err
		}

		hasMessages := frame[kindAt] == unsignedKind || frame[kindAt] == signedKind
		if forge := t.forgery.Load(); forge != nil && hasMessages {
			(*forge)(frame)
		}
		if _, err := to.Write(frame); err != nil {
			return err
		}
	}
}

// forgeLike has the tap treat unordered messages as it treats the feed.
func (t *tap) forgeLike(feed lie) {
	if f := map[lie]forgery{forged: changePayload, old: replayer()}[feed]; f != nil {
		t.forgery.Store(&f)
	}
}

// changePayload changes the last message of a forwarded frame.
func changePayload(frame []byte) {
	if frame[kindAt] == signedKind {
		frame[len(frame)-1]++
	}
}

// raiseSerial would make the receiver drop the origin's next hundred frames.
func raiseSerial(frame []byte) {
	rest := frame[signedHeaderAt:]
	for range 2 { // origin and incarnation
		_, size := binary.Uvarint(rest)
		rest = rest[size:]
	}
	rest[0] |= 0x7f
}

// stripSignature makes an unsigned frame of a forwarded one. A frame without meaning fills the gap.
func stripSignature(frame []byte) {
	unsigned := frame[signedHeaderAt-1-kindAt:]
	binary.BigEndian.PutUint32(unsigned, uint32(len(unsigned)-kindAt))
	unsigned[kindAt] = unsignedKind

	binary.BigEndian.PutUint32(frame, uint32(len(frame)-len(unsigned)-kindAt))
	frame[kindAt] = unknownKind
}

// replayer returns a forgery that replaces each frame by the first one of the same size.
func replayer() forgery {
	var bySize sync.Map
	return func(frame []byte) {
		first, _ := bySize.LoadOrStore(len(frame), slices.Clone(frame))
		copy(frame, first.([]byte))
	}
}

func replacer(from, to string) forgery {
	return func(frame []byte) { copy(frame, bytes.ReplaceAll(frame, []byte(from), []byte(to))) }
}

// enforce puts rules in force that name all nodes, and have no administrator.
func (l *life) enforce(scopes ...trust.Scope) {
	token, err := follower.ParseToken(*l.invitation.Load())
	l.check(err)
	key := token.Invitation()

	spec := trust.Spec{Scopes: scopes, Nodes: []trust.Node{{Name: "invited", Fingerprint: trust.FingerprintOf(key[:])}}}
	for _, h := range l.present() {
		spec.Nodes = append(spec.Nodes, trust.Node{Name: h.name, Fingerprint: trust.FingerprintOfKey(&h.key.PublicKey)})
	}
	rules, err := trust.New(spec)
	l.check(err)
	for _, h := range l.present() {
		h.replaceTrust(trustfile.Format(rules))
	}

	l.awaitAll("the rules are in force", l.nodes(), func(h *host) error {
		out, err := h.request("GET /v1/trust", nil)
		if err == nil && !bytes.Contains(out, []byte(`"agreed"`)) {
			err = fmt.Errorf("%s has %s", h, out)
		}
		return err
	})
}

func TestUnorderedForgeriesOfAFeederReachNobody(t *testing.T) {
	runEven(t, func(even *thinCluster) {
		even.tapped = true
		even.join(2)
		c := even.withRadios()

		victim := c.following()[0].dialRaw(c.ctx, &mqtt.Connect{CleanStart: true})
		victim.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "#"}, {Filter: "$pen/#"}}})
		awaitPacket[*mqtt.Suback](victim, time.Minute)
		robot := c.radio(c.following()[1])
		own := c.radios.connect(c.following()[0].awaitFeeder(), mqtt.Connect{ClientID: "of-a-feeder", CleanStart: true})

		expect := func(what string, from *radio, f forgery, arrives bool) {
			for _, tap := range c.taps {
				tap.forgery.Store(&f)
			}
			from.send("open/pose", 1, 0)
			if p := awaitPacket[*mqtt.Publish](victim, time.Second/4); (p != nil) != arrives {
				c.errorf("%s from %s: the subscriber gets %+v", what, from, p)
			}
		}
		unchanged := func([]byte) {}

		// Without rules, a node may say anything in its own name. So these frames are well formed.
		abuses := map[string]forgery{
			"another node's user":    replacer("\x00\x0bof-a-feeder", "\x04boss\x07boss/id"),
			"a forbidden client ID":  replacer("of-a-feeder", "of-the-boss"),
			"a forbidden topic":      replacer("open/", "shut/"),
			"a topic only for a bid": replacer("open/", "task/"),
		}
		for what, f := range abuses {
			expect(what+" without rules", own, f, true)
		}
		expect("a topic with $", own, replacer("open/", "$pen/"), false)
		expect("a topic of Sparkplug", own, replacer("open/pos", "spBv1.0/"), false)

		c.enforce(trust.Scope{Users: []string{"boss"}, Nodes: []string{"invited"}}, trust.Scope{
			Users: []string{""}, Nodes: []string{"*"}, Clients: []string{"of-a-feeder"},
			Publish: []string{"open/#"}, First: []string{"task/#"},
		})
		for what, f := range abuses {
			expect(what, own, f, false)
			expect("a message after "+what, own, unchanged, true)
		}

		replay := replayer()
		expect("a message that is recorded", robot, replay, true)
		for what, f := range map[string]forgery{
			"a changed payload": changePayload, "a raised serial": raiseSerial,
			"a stripped signature": stripSignature, "a replay": replay,
		} {
			expect(what, robot, f, false)
			expect("a message after "+what, robot, unchanged, true)
		}
	})
}
