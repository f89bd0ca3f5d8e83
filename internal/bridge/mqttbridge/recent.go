package mqttbridge

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// slots exceeds the bridge's Receive Maximum, so the messages in flight have different slots.
const slots = 1024

// recent recognises the messages that a broker sends again because their acknowledgements were lost. They have the DUP flag and
// their first packet ID [MQTT-4.4.0-1].
//
// The packet ID selects a slot, which is a source in the replicated state and so changes together with the message. Its offset is the
// number of messages that it has had, and a hash of the last one. That pair is also the message's ID.
type recent struct {
	bridge  string
	offsets map[string]connector.Offset
}

// admit gives a message its ID, and returns false if it has certainly been ordered before.
func (r recent) admit(d *delivery) bool {
	if d.QoS == 0 {
		return true
	}
	slot, hash := strconv.Itoa(int(d.packetID%slots)), r.hash(d)
	id := r.offsets[slot]
	if !d.dup || id[1] != hash {
		id = connector.Offset{id[0] + 1, hash}
		d.Source, d.Offset, r.offsets[slot] = slot, id, id
	} else if r.counts(d.packetID) {
		return false
	}
	d.Identify(fmt.Sprintf("in-%d-%016x", id[0], id[1]))
	return true
}

// counts reports whether the broker counts its packet IDs upwards, and so overwrites a slot before it uses an ID again. A broker that
// takes the lowest free ID never gets beyond the slots. It may give an ID to a new message with the same content, which must not be lost.
func (r recent) counts(packetID uint16) bool {
	return packetID > slots || uint16(r.offsets["1"][1]) > slots
}

// hash ends in the packet ID. It leaves out the properties, which a broker may send in another order the second time.
func (r recent) hash(d *delivery) uint64 {
	h := sha256.New()
	fmt.Fprintf(h, "%s %s\x00", r.bridge, d.Topic)
	h.Write(d.Payload)
	return binary.BigEndian.Uint64(h.Sum(nil))<<16 | uint64(d.packetID)
}
