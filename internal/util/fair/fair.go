// Package fair schedules waiting requests fairly: first among users, then among a user's addresses,
// then among an address's clients. At each level, the user, address or client that has been served
// least is next. So a client with few requests does not wait behind clients with many, and an idle
// client delays nobody.
//
// A Queue orders requests, a Semaphore is a weighted semaphore that serves waiters fairly, and
// Turns limits how many goroutines work at a time.
//
// The order is that of start-time fair queueing (Goyal, Vin, Cheng: Start-time Fair Queuing,
// SIGCOMM 1996), in three levels. It is deterministic: it uses no clock and no randomness.
package fair

import "net/netip"

// Key identifies the client that makes a request.
type Key struct {
	User    uint64     // identifies a user; zero for anonymous clients and before login
	Address netip.Addr // the result of Host for the client's address; may be zero
	Client  uint64     // identifies a client of that address
}

func (k Key) user() Key    { return Key{User: k.User} }
func (k Key) address() Key { return Key{User: k.User, Address: k.Address} }

// Host returns the address under which a host is counted. For IPv6 that is the address of its
// /64 network.
func Host(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if !a.Is6() {
		return a
	}
	network, _ := a.Prefix(64) // never fails for IPv6
	return network.Addr()
}
