package mqtt

import (
	"bufio"
	"reflect"
	"strings"
	"testing"
)

func TestLenientReaderTakesWhatStrictOneRefuses(t *testing.T) {
	packet := func(first byte, body string) string { return string([]byte{first, byte(len(body))}) + body }
	publish := func(properties string) string {
		return packet(0x32, "\x00\x01t\x00\x07"+string([]byte{byte(len(properties))})+properties+"x")
	}
	kept := func(forward string) Packet {
		return &Publish{Topic: "t", QoS: 1, PacketID: 7, Payload: []byte("x"), Forward: orNil([]byte(forward))}
	}
	const user, kind = "\x26\x00\x01k\x00\x01v", "\x03\x00\x01a"
	for name, c := range map[string]struct {
		wire string
		want Packet
	}{
		"empty response topic":    {publish("\x08\x00\x00" + user), kept(user)},
		"wildcard response topic": {publish(kind + "\x08\x00\x01#" + user), kept(kind + user)},
		"repeated property":       {publish(kind + "\x03\x00\x01b" + user), kept(kind + user)},
		"misplaced property":      {publish("\x11\x00\x00\x00\x01" + user), kept(user)},
		"unknown property":        {publish(user + "\x7f\x01" + kind), kept(user)},
		"cut property":            {publish(user + "\x03\x00\x09a"), kept(user)},
		"payload format 2":        {publish("\x01\x02"), kept("")},
		"alias 0":                 {publish("\x23\x00\x00"), kept("")},
		"value that is not UTF-8": {publish(user + "\x26\x00\x01k\x00\x01\xff" + user), kept(user + user)},
		"topic that is not UTF-8": {packet(0x30, "\x00\x01\xff\x00x"), &Publish{Topic: "\xff", Payload: []byte("x")}},
		"wildcard topic":          {packet(0x30, "\x00\x01#\x00x"), &Publish{Topic: "#", Payload: []byte("x")}},
		"DUP at QoS 0": {
			packet(0x38, "\x00\x01t\x00x"), &Publish{Topic: "t", Dup: true, Payload: []byte("x")},
		},
		"PUBACK 0x95": {packet(0x40, "\x00\x07\x95"), &Puback{PacketID: 7, Code: PacketTooLarge}},
		"bad reason string": {
			packet(0x40, "\x00\x07\x87\x04\x1f\x00\x01\xff"), &Puback{PacketID: 7, Code: NotAuthorized},
		},
		"unknown SUBACK code":     {packet(0x90, "\x00\x07\x00\xfe"), &Suback{PacketID: 7, Codes: []ReasonCode{0xfe}}},
		"unknown DISCONNECT code": {packet(0xe0, "\xfe"), &Disconnect{Code: 0xfe}},
	} {
		reader := func() *Reader { return NewReader(bufio.NewReader(strings.NewReader(c.wire+"\xd0\x00")), V5, 1000) }
		if p, err := reader().Next(); err == nil {
			t.Errorf("%s: the strict reader takes %+v", name, p)
		}
		r := reader().Lenient()
		if got, err := r.Next(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v and %v, want %+v", name, got, err, c.want)
		}
		if next, err := r.Next(); err != nil || next.Type() != TypePingresp {
			t.Errorf("%s: the next packet is %v, %v", name, next, err)
		}
	}
}
