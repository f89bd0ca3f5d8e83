// Package quic accepts MQTT over QUIC. Its Listener returns the one bidirectional stream that a client opens on
// each connection, as a net.Conn.
//
// Other brokers call this single-stream mode: the ALPN protocol is "mqtt", and the first stream carries the same bytes
// as a TCP connection would. Further streams are refused; unidirectional streams, datagrams and early data, which could
// be replayed, are not supported. If a client changes its address, the connection continues, and RemoteAddr returns the
// new one.
//
// # Concurrency
//
// Run accepts connections, with a goroutine for each from the start of its handshake to its end, and returns after the
// last one. A Listener's other methods may be called from any goroutine. A Conn is used like any net.Conn.
package quic
