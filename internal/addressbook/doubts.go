package addressbook

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/util/files"
)

var (
	errEverywhere = errors.New("the address means all those of a machine; name the one by which the other nodes reach this one")
	errLoopback   = errors.New("only the machine itself reaches this address; name the one by which the other nodes do")
)

// Unreachable returns an error for each member whose address the other members cannot reach. The function lookup must fail for a host
// name without an address, and is called concurrently. If it is nil, host names are not checked.
func (b *Book) Doubts(lookup func(host string) error) []error {
	oneMachine := !slices.ContainsFunc(b.Members, func(m Member) bool { return !hostOf(m.Addr).IsLoopback() })
	problems := make([]error, len(b.Members))
	var lookups sync.WaitGroup
	for i, m := range b.Members {
		switch ip := hostOf(m.Addr); {
		case ip.IsUnspecified():
			problems[i] = errEverywhere
		case ip.IsLoopback() && !oneMachine:
			problems[i] = errLoopback
		case !ip.IsValid() && lookup != nil:
			host, _, _ := net.SplitHostPort(m.Addr)
			lookups.Go(func() { problems[i] = lookup(host) })
		}
	}
	lookups.Wait()
	var found []error
	for i, problem := range problems {
		if problem != nil {
			found = append(found, &memberError{i, "addr", problem})
		}
	}
	return found
}

// hostOf returns the IP address in a member's address, or the zero Addr for a host name.
func hostOf(addr string) netip.Addr {
	at, _ := netip.ParseAddrPort(addr)
	return at.Addr()
}

// Locate adds the file name and the line to an error about a member of the book at path.
func Locate(path string, err error) error {
	data, _ := files.ReadText(path) // if it is unreadable, the error has no line
	return locate(path, data, err)
}
