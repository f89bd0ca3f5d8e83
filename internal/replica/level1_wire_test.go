package replica_test

import (
	"encoding/binary"
	"math"
	"strings"
)

// wire writes transactions byte by byte as level 1 knows them. It uses nothing of the encoder: if
// that changes, these bytes must not.
type wire []byte

func (w wire) bytes(b ...byte) wire { return append(w, b...) }

func (w wire) text(s string) wire { return append(w.numbers(uint64(len(s))), s...) }

func (w wire) numbers(all ...uint64) wire {
	for _, n := range all {
		w = binary.AppendUvarint(w, n)
	}
	return w
}

// dice draws from a seed: SplitMix64, written out, so that no library can change what comes of
// a seed.
type dice uint64

func (d *dice) next() uint64 {
	*d += 0x9e3779b97f4a7c15
	z := uint64(*d)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func (d *dice) below(n int) int { return int(d.next() % uint64(n)) }

func (d *dice) percent(p int) bool { return d.below(100) < p }

func pick[T any](d *dice, from ...T) T { return from[d.below(len(from))] }

// flag returns it or 0.
func (d *dice) flag(percent int, flag byte) byte {
	if d.percent(percent) {
		return flag
	}
	return 0
}

// The odd ones are mostly not allowed.
var (
	level1Topics = []string{"a", "a/b", "a/c", "b", "b/c", "d", "/", "a//b", "$x/a", strings.Repeat("t", 600)}
	oddTopics    = []string{
		"", "a/#", "+", "a\x00", "\xff", "\ud7ff\uffff", "\xed\xa0\x80", "\ufeffa",
		strings.Repeat("a/", 300), strings.Repeat("x", 65_535),
	}
	level1Filters = []string{"a", "#", "a/+", "+/c", "b/#", "+/+", "$x/#", "/", "a//b", strings.Repeat("t", 600)}
	level1Shared  = []string{"$share/g/#", "$share/g/a/#", "$share/h/#", "$share/g/" + strings.Repeat("t", 600)}
	oddFilters    = []string{
		"", "a#", "a/#/b", "+a", "\x00", "\xff", "$share/g", "$share//a",
		"$share/g+/a", "$share/g/", "$share", "$SHARE/g/a",
		strings.Repeat("/", 199), strings.Repeat("/", 200), strings.Repeat("x", 65_535),
	}
	level1Clients = []string{"alice", "bob", "carol", "dave", "erin", "frank", strings.Repeat("c", 700)}
	oddClients    = []string{"", "a\x00", "\xc3", "ключ", "\ufeff", strings.Repeat("i", 65_535)}

	// Properties in the form of MQTT 5; the odd ones are cut off, come twice, are not forwarded, or
	// do not exist.
	level1Properties = []string{
		"\x01\x01", "\x01\x00", "\x03\x00\x01x", "\x08\x00\x03a/b", "\x09\x00\x02\x00\xff",
		"\x26\x00\x01k\x00\x01v", "\x26\x00\x00\x00\x00",
	}
	oddProperties = []string{
		"", "\x01\x02", "\x01", "\x23\x00\x01", "\x02\x00\x00\x00\x01", "\x08\x00\x03a/#",
		"\x08\x00\x00", "\x03\x00\x09x", "\x0b\x01",
		"\x26\x00\x01k", "\x26\x00\x01\x00\x00\x01v", "\x7f", "\x03\x00\x01\xff",
	}

	level1Prefixes = []string{"192.0.2.0/24", "0.0.0.0/0", "2001:db8::/32"}
	oddPrefixes    = []string{
		"192.0.2.7", "192.0.2.7/24", "192.0.2.0/024", "192.0.2.0/33", "::ffff:10.0.0.1/128",
		"2001:DB8::/32", "fe80::1%eth0/64", "", "a/8",
	}
	level1Reasons = []string{"", "why", "sends nonsense", strings.Repeat("r", 256)}
	oddReasons    = []string{"\x1b[2J", "\xff", "\u0085", "\u200b", strings.Repeat("r", 257)}
	level1Seconds = []uint64{0, 1, 2, 3, 5, 60, 1000, math.MaxUint32 - 1, math.MaxUint32}
)

// from draws from the first list, and now and then from the odd one.
func (d *dice) from(good, odd []string) string {
	if d.percent(1) {
		return pick(d, odd...)
	}
	return pick(d, good...)
}

// seconds draws an interval, mostly a short one.
func (d *dice) seconds() uint64 {
	if d.percent(80) {
		return pick(d, level1Seconds[:5]...)
	}
	return pick(d, level1Seconds...)
}

// message appends a message with that QoS, and perhaps flags that there are not.
func (d *dice) message(w wire, qos byte) wire {
	const retain, expiry, properties = 1 << 2, 1 << 3, 1 << 4
	flags := qos | d.flag(40, retain) | d.flag(40, expiry) | d.flag(20, properties)
	w = w.bytes(flags | d.flag(1, pick[byte](d, 3, 1<<5, 1<<6, 1<<7))).text(d.from(level1Topics, oddTopics))
	if flags&expiry != 0 {
		w = w.numbers(d.seconds())
	}
	if flags&properties != 0 {
		all := ""
		for range 1 + d.below(3) {
			all += d.from(level1Properties, oddProperties)
		}
		w = w.text(all)
	}
	return append(w, strings.Repeat("payload", d.below(5))...)
}

func (d *dice) connect(connection uint64, client string) wire {
	const clean, will = 1, 2
	flags := d.flag(20, clean) | d.flag(40, will)
	w := wire{2}.numbers(connection).bytes(flags | d.flag(1, 4)).text(client).numbers(pick(d, 0, d.seconds(), 1000))
	if flags&will != 0 {
		w = d.message(w.numbers(d.seconds()), byte(d.below(3)))
	}
	return w
}

// packet draws a packet identifier, mostly one that was used before.
func (d *dice) packet() uint64 { return pick[uint64](d, 1, 1, 1, 1, 2, 2, 2, 3, 255, 256, 65_535) }

// publish is a Publish at any QoS, or one with a packet identifier, which is known at QoS 2 only.
func (d *dice) publish(connection uint64) wire {
	if d.percent(25) {
		return d.message(wire{9}.numbers(connection, d.packet()), 2-d.flag(2, 1))
	}
	return d.message(wire{1}.numbers(connection), byte(d.below(3)))
}

func (d *dice) end(connection uint64) wire {
	const will, expiry, unsent = 1, 2, 4
	flags := d.flag(60, will) | d.flag(30, expiry) | d.flag(50, unsent)
	w := wire{3}.numbers(connection).bytes(flags | d.flag(1, 8))
	if flags&expiry != 0 {
		w = w.numbers(d.seconds())
	}
	if flags&unsent != 0 {
		w = w.numbers(uint64(d.below(30)))
	}
	return w
}

func (d *dice) release(connection uint64) wire { return wire{4}.numbers(connection, d.packet()) }

// filter draws one that a local session may have, or if it lasts any.
func (d *dice) filter(lasting bool) string {
	if lasting && d.percent(50) {
		return d.from(level1Filters, oddFilters)
	}
	return d.from(level1Shared, oddFilters)
}

func (d *dice) subscribe(connection uint64, lasting bool) wire {
	const noLocal, asPublished = 1 << 2, 1 << 3
	w := wire{5}.numbers(connection, pick[uint64](d, 0, 0, 1, 2, 3, 268_435_455+uint64(d.flag(10, 1))))
	for range 1 + d.below(3) {
		filter := d.filter(lasting)
		options := byte(d.below(3)) | d.flag(50, asPublished) | byte(d.below(3))<<4 | d.flag(1, 0x40)
		if !strings.HasPrefix(filter, "$share") {
			options |= d.flag(30, noLocal)
		}
		w = w.text(filter).bytes(options)
	}
	return w
}

func (d *dice) unsubscribe(connection uint64, lasting bool) wire {
	w := wire{6}.numbers(connection)
	for range 1 + d.below(2) {
		w = w.text(d.filter(lasting))
	}
	return w
}

// ack says of some deliveries that they were received, and of some that they are done.
func (d *dice) ack(connection uint64, sent []uint64) wire {
	w := wire{7}.numbers(connection)
	for range 2 {
		var steps []uint64
		least := uint64(0)
		for _, number := range sent {
			if number >= least && d.percent(30) {
				steps = append(steps, number-least)
				least = number + 1
			}
		}
		if d.percent(10) {
			steps = append(steps, uint64(d.below(3)))
		}
		w = w.numbers(uint64(len(steps))).numbers(steps...)
	}
	return w
}

func (d *dice) banTarget(w wire) wire {
	kind := byte(1 + d.below(3))
	value := d.from(level1Clients[:2], oddClients)
	if kind == 3 {
		value = d.from(level1Prefixes, oddPrefixes)
	}
	return w.bytes(kind + d.flag(1, 3)).text(value)
}

func (d *dice) ban() wire {
	if d.percent(40) {
		return d.banTarget(wire{11})
	}
	return d.banTarget(wire{10}).numbers(d.seconds()).text(d.from(level1Reasons, oddReasons))
}

func (d *dice) suspect(member int, incarnation uint64) wire {
	return wire{12}.bytes(d.flag(15, 1)).numbers(uint64(member), incarnation)
}

// mutate spoils bytes in one of the ways in which they go wrong.
func (d *dice) mutate(b wire) wire {
	at := d.below(len(b) + 1)
	switch rest := b[at:]; d.below(8) {
	case 0: // cut off
		return b[:at]
	case 1: // longer
		return b.bytes(byte(d.next()))
	case 2: // one more in between
		return append(b[:at:at].bytes(byte(d.next())), rest...)
	case 3: // a number in a longer form than it needs
		if len(rest) > 0 {
			return append(b[:at:at].bytes(rest[0]|0x80, 0), rest[1:]...)
		}
	case 4: // a number that is too large
		return append(append(b[:at:at], "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"...), rest...)
	case 5: // twice
		return append(b[:len(b):len(b)], rest...)
	default:
		if len(rest) > 0 {
			rest[0] ^= 1 << d.below(8)
		}
	}
	return b
}
