// Package replicated has the users that operators add to the whole cluster.
//
// Each is an entry of the replicated state (replica.Entry), so all nodes have the same users at the same index. A node
// hashes passwords before anything leaves it.
//
// # Concurrency
//
// A Store's methods may be called from any goroutine, but Changed only from one, which must not wait for the others.
package replicated
