package broker

import (
	"slices"
	"strings"
)

// The functions of FoxMQ are named here as in a stack, without the path up to "internal/". Each entry
// is a prefix. TestEveryLockIsOwnOrShared demands that a function with a lock is listed in sharedCode,
// unless the lock is one client's, and its release is deferred.
const internalPath = "github.com/foxmq/foxmq/internal/"

// clientCode has the packages whose functions change only what belongs to one client, apart from
// sharedCode. All other packages in internal count as shared.
var clientCode = []string{
	"broker", "mqtt", "login", "users.", "history.",
	"listener/websocket.", "listener/quic.(*Conn)", "listener/inproc.",
	"cluster/level.", "cluster/trust.", "replica/command.", "replica/effect.", "replica/leaf.",
	"util/codec.", "util/container.", "util/pace.",
}

// sharedCode has the functions in clientCode that a panic must not interrupt.
var sharedCode = []string{
	// These change what all clients use.
	"broker/ban.", "broker/quota.", "broker/throttle.",
	"broker/hookcall.(*Watcher)", "broker/hookcall.(*Call).RunBlocking", "broker/netio.(*Arrivals)",
	"broker/streamclock.(*Tracker)", "broker/streamclock.(*doubts)",
	"broker.(*Broker).enter", "broker.(*Broker).leave", "broker.(*Broker).closeAll", "broker.(*connTable)",
	"broker.(*earlyAttempts)", "broker.(*resumeTurns)", "broker.(*markedListener)", "broker.(*program)",
	"broker.(*dispatcher)", "broker.(*waitingPublishes)", "broker.(*Broker).ListenerConnections",
	"broker.(*queueTotal)", "broker.(*trustRefusals)", "broker.(*Broker).TrustRefusals",
	"broker.(*Broker).deliverBatch", "broker.(*matching)", "broker.(*unorderedIndex)", "broker.(*bypassRules)",
	"broker.(*unorderedClient).setFull",
	"users.(*failures)", "users.(*processors)", "users.(*loginQueue)", "users.(*Recent",
	"login/removed.(*Users).Follow", "login/removed.(*Users).learn", "login/removed.(*Users).Save",
	"login/removed.(*Users).askMembers",
	"history.(*Store)", "history.(*catalog)", "history.NewFiller",
	"history.(*Reader).Near", "history.(*Reader).ShouldYield",

	// Without these, the connection cannot be closed.
	"broker.(*outbox).finish", "broker.(*backlog)",

	// These would leave a lock held.
	"broker.(*outbox).push", "broker.(*outbox).checkAcks", "broker.(*observer).giveUp",
	"broker.(*client).reportStale", "broker.(*request).applyResync", "broker.(*slowdown).countAccepted",
}

// touchesSharedState reports whether a panic may have left shared state half changed. It gets the
// functions on the stack, the innermost first. Those from client.contain on are not interrupted.
func touchesSharedState(functions []string) bool {
	for _, function := range functions {
		name, isInternal := strings.CutPrefix(function, internalPath)
		switch {
		case name == "broker.(*client).contain":
			return false
		case isInternal && isSharedCode(name):
			return true
		}
	}
	return true // the stack is too deep to be seen whole
}

func isSharedCode(function string) bool {
	isPrefix := func(prefix string) bool { return strings.HasPrefix(function, prefix) }
	return !slices.ContainsFunc(clientCode, isPrefix) || slices.ContainsFunc(sharedCode, isPrefix)
}
