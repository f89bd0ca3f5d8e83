package foxmq

// NewClient is for tests of a client that outlives its server.
var NewClient = newClient
