// Package iplimit limits clients by their address: a Guard limits the connections of one address, and blocks addresses
// with too many offences for a while.
//
// IPv6 addresses are counted by their /64 network, which a customer of an internet provider commonly gets (RFC 6177). Many honest
// clients may share an address, behind a router or a load balancer, so both limits are off by default.
//
// The memory is bounded: offences and bans have tables of a fixed size, and only open connections are counted.
//
// # Concurrency
//
// All methods may be called from any goroutine. One lock guards everything, and is not held during I/O.
package iplimit
