// Package mqtt encodes and decodes all fifteen control packets of MQTT 3.1, 3.1.1 and 5.0, and
// defines the reason codes.
//
// A packet's struct, decoder and encoder are in one file, such as connect.go, and cite the clauses
// that they implement. Clause numbers are those of MQTT 5.0 unless they say otherwise. property.go
// has the table of MQTT 5 properties, reason.go that of reason codes, wire.go the primitive types.
//
// The decoder refuses everything that the specification forbids. Its errors are *Error values with
// the reason code to send to the peer. It does not check whether a packet may come from a client;
// FromClient does. The encoder trusts its caller: a packet is well-formed if its fields follow
// their comments.
//
// # Concurrency
//
// Packets are plain values. A Reader belongs to one goroutine.
package mqtt
