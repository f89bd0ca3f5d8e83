package foxmq

// NewClient is for tests of a client that outlives its server.
var NewClient = newClient

// DialAs connects such a client with a server.
var DialAs = (*Server).dial
