package listener

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"strconv"
	"strings"
)

// The PROXY protocol, see haproxy.org/download/3.4/doc/proxy-protocol.txt.
const (
	maxLine    = 107 // maximum length of a version 1 header
	maxBody    = 4096
	signature1 = "PROXY "
	signature2 = "\r\n\r\n\x00\r\nQUIT\n"
)

var errProxyHeader = errors.New("no header of the PROXY protocol, or a malformed one")

// clientOf reads a header and returns the client's address, or the zero value if the header has no
// address. It is lenient about the rest of the header, because nginx may mix IPv4 and IPv6
// addresses, and sends the command PROXY even if it knows no address.
func clientOf(in *bufio.Reader) (netip.AddrPort, error) {
	first, err := in.Peek(1)
	if err != nil {
		return netip.AddrPort{}, err
	}
	if first[0] == signature1[0] {
		return clientOfLine(in)
	}
	var head [len(signature2) + 4]byte
	for i := range head { // byte by byte, so that other data is refused at the first wrong byte
		head[i], err = in.ReadByte()
		if err != nil {
			return netip.AddrPort{}, err
		}
		if i < len(signature2) && head[i] != signature2[i] {
			return netip.AddrPort{}, errProxyHeader
		}
	}
	return clientOfBody(in, [4]byte(head[len(signature2):]))
}

// clientOfLine reads a version 1 header, such as "PROXY TCP4 192.0.2.7 192.0.2.8 4711 1883".
func clientOfLine(in *bufio.Reader) (netip.AddrPort, error) {
	var line []byte
	for !strings.HasSuffix(string(line), "\r\n") {
		b, err := in.ReadByte()
		if err != nil {
			return netip.AddrPort{}, err
		}
		line = append(line, b)
		if len(line) > maxLine || len(line) <= len(signature1) && b != signature1[len(line)-1] {
			return netip.AddrPort{}, errProxyHeader
		}
	}
	parts := strings.Split(string(line[len(signature1):len(line)-2]), " ")
	if parts[0] == "UNKNOWN" {
		return netip.AddrPort{}, nil
	}
	if len(parts) != 5 || parts[0] != "TCP4" && parts[0] != "TCP6" {
		return netip.AddrPort{}, errProxyHeader
	}
	addr, err1 := netip.ParseAddr(parts[1])
	port, err2 := strconv.ParseUint(parts[3], 10, 16)
	if err1 != nil || err2 != nil {
		return netip.AddrPort{}, errProxyHeader
	}
	return netip.AddrPortFrom(addr.Unmap().WithZone(""), uint16(port)), nil
}

// clientOfBody reads a version 2 header after its signature: version and command, family and
// transport, length.
func clientOfBody(in *bufio.Reader, head [4]byte) (netip.AddrPort, error) {
	const local, proxy, ipv4, ipv6 = 0x20, 0x21, 1, 2
	length := binary.BigEndian.Uint16(head[2:])
	if head[0] != local && head[0] != proxy || length > maxBody {
		return netip.AddrPort{}, errProxyHeader
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(in, body); err != nil {
		return netip.AddrPort{}, err
	}
	size := map[byte]int{ipv4: 4, ipv6: 16}[head[1]>>4]
	if head[0] == local || size == 0 {
		return netip.AddrPort{}, nil
	}
	if len(body) < 2*size+4 { // two addresses, then two ports
		return netip.AddrPort{}, errProxyHeader
	}
	addr, _ := netip.AddrFromSlice(body[:size]) // fails only for other sizes
	return netip.AddrPortFrom(addr.Unmap(), binary.BigEndian.Uint16(body[2*size:])), nil
}
