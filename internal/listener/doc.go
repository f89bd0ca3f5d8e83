// Package listener opens the listeners for MQTT clients: TCP, TLS, WebSockets, QUIC and a Unix
// socket, also behind a proxy that uses the PROXY protocol. A [Spec] describes one, and [Open] builds
// a [Set] of them. Each is a net.Listener and may wrap another one. [Certificates] loads or generates
// the certificates for TLS, and [ExplainInUse] finds the process that occupies a port.
//
// From Accept on, RemoteAddr of a connection is the client's own address (not a proxy's), as far as
// it is known. Some connections have a method ClientName, which returns the name in the client's
// verified certificate; its result is valid after the first Read.
//
//	spec, config, addresses  which listeners there are, whether they are valid, and what they bind
//	set*                     opening them, layer by layer, with their certificates
//	certificates*, generated reading, choosing and making certificates
//	tls*, proxy*, unix       the layers; the other transports have packages of their own
//	refusals*, report        what operators see
//
// Set.Run starts the goroutines that reload certificates and serve WebSockets and QUIC.
// The listeners are safe for concurrent use. Goroutines that a listener starts end with its Close.
package listener
