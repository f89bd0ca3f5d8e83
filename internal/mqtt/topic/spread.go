package topic

import "strings"

// Spread is how a shared subscription divides its messages among its subscribers. The group's name
// selects it.
type Spread byte

// The ways to divide messages.
const (
	InTurns  Spread = iota // round robin
	ByClient               // all messages of a publisher go to one subscriber
	ByTopic                // all messages of a topic go to one subscriber
)

// The beginnings of the shared subscriptions that do not take turns.
const (
	ByClientPrefix = SharePrefix + "foxmq-by-client."
	ByTopicPrefix  = SharePrefix + "foxmq-by-topic."
)

// SpreadOf returns the Spread of a whole subscription, such as $share/foxmq-by-topic.GROUP/FILTER.
func SpreadOf(subscription string) Spread {
	switch {
	case strings.HasPrefix(subscription, ByClientPrefix):
		return ByClient
	case strings.HasPrefix(subscription, ByTopicPrefix):
		return ByTopic
	}
	return InTurns
}

// ResemblesSpread reports whether the name of a group or queue seems to ask for a Spread, even if it
// is misspelt.
func ResemblesSpread(name string) bool {
	name = strings.TrimPrefix(strings.ToLower(name), "$")
	rest, ok := strings.CutPrefix(name, "foxmq")
	return ok && strings.HasPrefix(strings.TrimLeft(rest, "-_."), "by")
}

// Key returns the key of a message with the given topic name. The argument sender is the client ID
// of its publisher, or "" if that is unknown.
func (s Spread) Key(name, sender string) string {
	if s == ByClient && sender != "" {
		return sender
	}
	return name
}

// RankHash returns the hash of a key, or of a subscriber's client ID, that Rank takes. It is 64-bit
// FNV-1a, mixed. All nodes must compute the same value, so it can never change.
func RankHash(s string) uint64 {
	const offset, prime = 0xcbf29ce484222325, 0x100000001b3

	hash := uint64(offset)
	for i := range len(s) {
		hash = (hash ^ uint64(s[i])) * prime
	}
	return mix(hash)
}

// Rank returns a subscriber's rank for a key, given the RankHash of both. The subscriber with the
// highest rank gets the key's messages. A rank does not depend on the other subscribers, so one that
// joins or leaves moves only its own keys (rendezvous hashing).
func Rank(key, subscriber uint64) uint64 { return mix(key + subscriber) }

// mix makes each bit of the result depend on all bits of x. It is the last step of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
