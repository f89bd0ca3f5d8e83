package foxmq

// DialAs connects a client from NewClient with a server.
var DialAs = (*Server).dial
