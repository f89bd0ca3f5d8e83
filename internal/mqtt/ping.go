package mqtt

// Pingreq asks the server for a Pingresp, and shows that the client is alive.
type Pingreq struct{}

// Type implements Packet.
func (*Pingreq) Type() Type { return TypePingreq }

// Append implements Packet.
func (*Pingreq) Append(dst []byte, _ Version) []byte { return append(begin(dst, TypePingreq), 0) }

// Pingresp answers a PINGREQ.
type Pingresp struct{}

// Type implements Packet.
func (*Pingresp) Type() Type { return TypePingresp }

// Append implements Packet.
func (*Pingresp) Append(dst []byte, _ Version) []byte { return append(begin(dst, TypePingresp), 0) }
