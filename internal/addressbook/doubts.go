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

// Doubts returns an error for each member that the others will not reach by its address. Lookup returns an error for a host name that has
// no address; it is called by several goroutines. Nil: names are not looked up.
func (b *Book) Doubts(lookup func(host string) error) []error {
	oneMachine := !slices.ContainsFunc(b.Members, func(m Member) bool { return !hostOf(m.Addr).IsLoopback() })
	doubts := make([]error, len(b.Members))
	var lookups sync.WaitGroup
	for i, m := range b.Members {
		switch ip := hostOf(m.Addr); {
		case ip.IsUnspecified():
			doubts[i] = errEverywhere
		case ip.IsLoopback() && !oneMachine:
			doubts[i] = errLoopback
		case !ip.IsValid() && lookup != nil:
			host, _, _ := net.SplitHostPort(m.Addr)
			lookups.Go(func() { doubts[i] = lookup(host) })
		}
	}
	lookups.Wait()
	var found []error
	for i, doubt := range doubts {
		if doubt != nil {
			found = append(found, &memberError{i, "addr", doubt})
		}
	}
	return found
}

// hostOf returns the IP address in a member's address; it is not valid for a host name.
func hostOf(addr string) netip.Addr {
	at, _ := netip.ParseAddrPort(addr)
	return at.Addr()
}

// Locate adds to an error about a member of a book the file and the line.
func Locate(path string, err error) error {
	data, _ := files.ReadText(path) // no line will do
	return locate(path, data, err)
}
