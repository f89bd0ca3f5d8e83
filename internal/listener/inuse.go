package listener

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// ExplainInUse adds a hint to an error about a port that is occupied or privileged. The hint names
// the process that has the port, and the flag that sets another port.
func ExplainInUse(err error, flag string) error { return explainInUse(err, "with --"+flag) }

func explainInUse(err error, where string) error {
	switch {
	case errors.Is(err, socket.ErrInUse):
		return hint.With(err, "stop %s, or choose another port %s", PortHolder(err), where)
	case errors.Is(err, syscall.EACCES):
		return hint.With(err, "ports below 1024 are for privileged programs; choose another %s", where)
	}
	return err
}

// PortHolder takes the error of a failed Listen, and returns the name of the process that uses the
// port. It can find the process only on Linux, and only if the process belongs to the same user or
// this program runs as root. Otherwise it returns "the program that uses it".
func PortHolder(err error) string {
	if at, ok := errors.AsType[*net.OpError](err); ok && at.Addr != nil {
		listened := at.Addr.String()
		if strings.HasPrefix(listened, ":") {
			listened = "[::]" + listened
		}
		if addr, err := netip.ParseAddrPort(listened); err == nil {
			if name := holder(socketLinks(at.Net, addr)); name != "" {
				return name
			}
		}
	}
	return "the program that uses it"
}

// socketLinks finds the sockets that are bound to an address in the tables of /proc/net (see the
// manual page proc_pid_net(5)). It returns each as "socket:[INODE]", which is the target of the
// symbolic link in /proc/PID/fd of a process that has the socket open.
func socketLinks(network string, wanted netip.AddrPort) (links []string) {
	network = strings.TrimRight(network, "46")
	for _, file := range []string{network, network + "6"} {
		table, _ := os.ReadFile("/proc/net/" + file) // the file exists only on Linux
		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)
			if len(fields) < 10 || network == "tcp" && fields[3] != "0A" { // TCP_LISTEN
				continue
			}
			if has, ok := parseProcAddr(fields[1]); ok && has.Port() == wanted.Port() &&
				(has.Addr() == wanted.Addr().Unmap() || has.Addr().IsUnspecified() || wanted.Addr().IsUnspecified()) {
				links = append(links, "socket:["+fields[9]+"]")
			}
		}
	}
	return links
}

// parseProcAddr parses an address like 0100007F:075B: words of four bytes in the machine's byte
// order, and the port.
func parseProcAddr(s string) (netip.AddrPort, bool) {
	host, port, _ := strings.Cut(s, ":")
	words, err := hex.DecodeString(host)
	number, portErr := strconv.ParseUint(port, 16, 16)
	if err != nil || portErr != nil || len(words)%4 != 0 {
		return netip.AddrPort{}, false
	}
	var b []byte
	for word := range slices.Chunk(words, 4) {
		b = binary.NativeEndian.AppendUint32(b, binary.BigEndian.Uint32(word))
	}
	ip, ok := netip.AddrFromSlice(b)
	return netip.AddrPortFrom(ip.Unmap(), uint16(number)), ok
}

// holder returns the name and ID of a process that has one of the sockets open, or "" if none
// is visible.
func holder(links []string) string {
	if len(links) == 0 {
		return ""
	}
	files, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, file := range files {
		if link, err := os.Readlink(file); err == nil && slices.Contains(links, link) {
			process := filepath.Dir(filepath.Dir(file))
			name, _ := os.ReadFile(filepath.Join(process, "comm"))
			return fmt.Sprintf("%s (process %s)", strings.TrimSpace(string(name)), filepath.Base(process))
		}
	}
	return ""
}
