// Package fair schedules waiting requests fairly: first among users, then among the addresses of each, then among its clients.
// Whoever has been served least is next, so a client with few requests does not wait for those with many, and nobody waits for an
// idle client.
//
// A Queue orders requests, a Semaphore is a weighted semaphore that serves waiters fairly, and Turns limits how many
// goroutines work at a time.
//
// The order is that of start-time fair queueing (Goyal, Vin, Cheng: Start-time Fair Queuing, SIGCOMM 1996), in three
// levels. It is deterministic: it uses no clock and no randomness.
package fair

import "net/netip"

// Key identifies the client that makes a request.
type Key struct {
	User    uint64     // stands for a user; zero for all that have none, or none yet
	Address netip.Addr // see Host; the zero address is valid
	Client  uint64     // identifies a client of that address
}

func (k Key) user() Key    { return Key{User: k.User} }
func (k Key) address() Key { return Key{User: k.User, Address: k.Address} }

// Host returns the address that stands for a host: for IPv6 that of its /64 network.
func Host(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if !a.Is6() {
		return a
	}
	network, _ := a.Prefix(64) // never fails for IPv6
	return network.Addr()
}
