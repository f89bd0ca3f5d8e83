package listener

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The PROXY protocol, see haproxy.org/download/3.4/doc/proxy-protocol.txt.
const (
	maxLine    = 107 // maximum length of a version 1 header
	maxBody    = 4096
	signature1 = "PROXY "
	signature2 = "\r\n\r\n\x00\r\nQUIT\n"
)

var errProxyHeader = errors.New("no header of the PROXY protocol, or a malformed one")

// proxiedClient is what a header says about a client.
type proxiedClient struct {
	address netip.AddrPort // zero if the header has none
	fields  []byte         // what follows the addresses in version 2: type, length and value of each
}

// clientOf reads a header. It is lenient about all but the client's address, because nginx may mix
// IPv4 and IPv6 addresses, and sends the command PROXY even if it knows no address.
func clientOf(in *bufio.Reader) (proxiedClient, error) {
	first, err := in.Peek(1)
	if err != nil {
		return proxiedClient{}, err
	}
	if first[0] == signature1[0] {
		return clientOfLine(in)
	}
	var head [len(signature2) + 4]byte
	for i := range head { // byte by byte, so that other data is refused at the first wrong byte
		head[i], err = in.ReadByte()
		if err != nil {
			return proxiedClient{}, err
		}
		if i < len(signature2) && head[i] != signature2[i] {
			return proxiedClient{}, errProxyHeader
		}
	}
	return clientOfBody(in, [4]byte(head[len(signature2):]))
}

// clientOfLine reads a version 1 header, such as "PROXY TCP4 192.0.2.7 192.0.2.8 4711 1883".
func clientOfLine(in *bufio.Reader) (proxiedClient, error) {
	var line []byte
	for !strings.HasSuffix(string(line), "\r\n") {
		b, err := in.ReadByte()
		if err != nil {
			return proxiedClient{}, err
		}
		line = append(line, b)
		if len(line) > maxLine || len(line) <= len(signature1) && b != signature1[len(line)-1] {
			return proxiedClient{}, errProxyHeader
		}
	}
	parts := strings.Split(string(line[len(signature1):len(line)-2]), " ")
	if parts[0] == "UNKNOWN" {
		return proxiedClient{}, nil
	}
	if len(parts) != 5 || parts[0] != "TCP4" && parts[0] != "TCP6" {
		return proxiedClient{}, errProxyHeader
	}
	addr, err1 := netip.ParseAddr(parts[1])
	port, err2 := strconv.ParseUint(parts[3], 10, 16)
	if err1 != nil || err2 != nil {
		return proxiedClient{}, errProxyHeader
	}
	return proxiedClient{address: netip.AddrPortFrom(addr.Unmap().WithZone(""), uint16(port))}, nil
}

// clientOfBody reads a version 2 header after its signature: version and command, family and
// transport, length.
func clientOfBody(in *bufio.Reader, head [4]byte) (proxiedClient, error) {
	const local, proxy, ipv4, ipv6 = 0x20, 0x21, 1, 2
	length := binary.BigEndian.Uint16(head[2:])
	if head[0] != local && head[0] != proxy || length > maxBody {
		return proxiedClient{}, errProxyHeader
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(in, body); err != nil {
		return proxiedClient{}, err
	}
	size := map[byte]int{ipv4: 4, ipv6: 16}[head[1]>>4]
	if head[0] == local || size == 0 {
		return proxiedClient{}, nil
	}
	if len(body) < 2*size+4 { // two addresses, then two ports
		return proxiedClient{}, errProxyHeader
	}
	addr, _ := netip.AddrFromSlice(body[:size]) // fails only for other sizes
	port := binary.BigEndian.Uint16(body[2*size:])
	return proxiedClient{address: netip.AddrPortFrom(addr.Unmap(), port), fields: body[2*size+4:]}, nil
}

// certifiedName returns the common name of the client's certificate, if the fields of a header say
// that the client has presented one, and that it is verified. Otherwise it returns "".
func certifiedName(fields []byte) string {
	const (
		typeTLS, typeCommonName = 0x20, 0x22

		overTLS   = 0x01
		presented = 0x02 | 0x04 // on this connection, or earlier in the TLS session that it resumes
	)

	// The value has a byte of flags, four with the verification's error, and fields of its own.
	value := fieldOf(fields, typeTLS)
	if len(value) < 5 || value[0]&overTLS == 0 || value[0]&presented == 0 || binary.BigEndian.Uint32(value[1:]) != 0 {
		return ""
	}

	// HAProxy copies the name's bytes, whatever their encoding is.
	name := string(fieldOf(value[5:], typeCommonName))
	if !utf8.ValidString(name) || strings.ContainsRune(name, 0) {
		return ""
	}
	return name
}

// fieldOf returns the value of the first field of a type, or nil.
func fieldOf(fields []byte, wanted byte) []byte {
	for len(fields) >= 3 {
		end := 3 + int(binary.BigEndian.Uint16(fields[1:]))
		if end > len(fields) {
			return nil
		}
		if fields[0] == wanted {
			return fields[3:end]
		}
		fields = fields[end:]
	}
	return nil
}
