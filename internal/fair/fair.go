// Package fair schedules waiting requests fairly: first among addresses, then among the clients of each. Whoever has
// been served least is next, so a client with few requests does not wait for those with many, and nobody waits for an
// idle client.
//
// A Queue orders requests, a Semaphore is a weighted semaphore that serves waiters fairly, and Turns limits how many
// goroutines work at a time.
//
// The order is that of start-time fair queueing (Goyal, Vin, Cheng: Start-time Fair Queuing, SIGCOMM 1996), in two
// levels. It is deterministic: it uses no clock and no randomness.
package fair

import "net/netip"

// Key identifies the client that makes a request.
type Key struct {
	Address netip.Addr // see Host; the zero address is valid
	Client  uint64     // identifies a client of that address
}

// Host returns the address that stands for a host: for IPv6 that of its /64 network.
func Host(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if !a.Is6() {
		return a
	}
	network, _ := a.Prefix(64) // never fails for IPv6
	return network.Addr()
}
