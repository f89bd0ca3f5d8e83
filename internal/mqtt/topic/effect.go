package topic

import "strings"

// Settings are those settings of a node that change what topics mean.
type Settings struct {
	EMQX         bool // --emqx-topics
	Sparkplug    bool // --sparkplug
	NoStatistics bool // --sys-interval is 0
	Mosquitto    bool // --mosquitto-statistics
}

// Use is the purpose for which a filter is given.
type Use int

// The uses of a filter.
const (
	PublishRule    Use = iota // a permission that allows or denies publishing
	AllowSubscribe            // a permission that allows subscribing
	DenySubscribe             // a permission that denies subscribing
	Subscription              // a subscription that is not shared
	Stream                    // selects ordered messages: for a group, a queue, a bridge or the history
)

// EMQXRule is the result of NoEffect for a permission that names one of EMQX's prefixes.
const EMQXRule = "with --emqx-topics, name the topics without EMQX's prefix"

// NoEffect returns why a valid filter cannot do what it is given for, or "" if it can. All warnings
// about reserved topics come from here. Callers only report the result: a filter that a release
// has accepted stays accepted.
//
// The filter of a shared subscription or a queue comes without $share/GROUP/ or $queue/NAME/.
func NoEffect(filter string, use Use, s Settings) string {
	if !hidden(filter) {
		return ""
	}

	// These prefixes are gone before anything is matched.
	switch {
	case strings.HasPrefix(filter, FirstPrefix):
		return "only the topic after $foxmq/first/ counts; name that topic"
	case strings.HasPrefix(filter, DelayPrefix):
		return "only the topic after $foxmq/delay/SECONDS/ counts; name that topic"
	case strings.HasPrefix(filter, UntilPrefix):
		return "only the topic after $foxmq/until/WHEN/ counts; name that topic"
	case filter == Atomic:
		return "only the topics of the messages in an atomic publish count; name those"
	case strings.HasPrefix(filter, SharePrefix):
		return "only the filter after $share/GROUP/ counts; name that filter"
	case s.EMQX && IsEMQX(filter):
		return EMQXRule
	}

	switch use {
	case PublishRule:
		return neverPublished(filter)
	case AllowSubscribe, DenySubscribe:
		return neverAsked(filter, use)
	}
	return neverDelivered(filter, use, s)
}

// Reasons that several uses share.
const (
	directReason   = "a message below $to/ goes only to its recipient, without a subscription"
	presenceReason = "presence has one level for the client ID; write its / as %2F"
)

// neverPublished returns why no client can publish to the filter's topics, whatever the rules say.
func neverPublished(filter string) string {
	switch {
	case IsSystem(filter) && !matchesBridgeState(filter):
		return "no client can publish below $SYS"
	case strings.HasPrefix(filter, ClaimPrefix):
		return "a client claims a name by subscribing, not by publishing"
	case strings.HasPrefix(filter, ProgramPrefix) && !strings.HasPrefix(filter, ClientPrefix):
		return "no rule decides about publishing below $foxmq/, except one that begins with " + ClientPrefix
	case IsQueue(filter):
		return "a queue is filled through the topics of its filter; name those"
	}
	return ""
}

// neverAsked returns why no rule decides who gets the filter's topics.
func neverAsked(filter string, use Use) string {
	switch {
	case filter == Result || filter == Snapshot:
		return "results and snapshot markers need no permission"
	case missesPresence(filter):
		return presenceReason
	case IsDirect(filter) && use == DenySubscribe: // allowing serves libraries that must subscribe
		return directReason
	}
	return ""
}

// neverDelivered returns why the filter gets no messages.
func neverDelivered(filter string, use Use, s Settings) string {
	switch {
	case IsSystem(filter):
		return neverReported(filter, use, s)
	case IsDirect(filter):
		return directReason
	case IsQueue(filter):
		return "nothing is published below $queue/; name the topics of the queue's filter"
	case strings.HasPrefix(filter, ProgramPrefix+"resend/"):
		return "a message that is sent again goes only to its own bridge"
	case IsNotice(filter) && use == Stream:
		return "presence and other notices go only to clients that subscribe to them"
	case missesPresence(filter):
		return presenceReason
	}
	return ""
}

func missesPresence(filter string) bool {
	return strings.HasPrefix(filter, PresencePrefix) && !Overlaps(filter, PresencePrefix+"+")
}

// bridgeStates begins every BridgeState. The client ID that follows may have several levels.
const bridgeStates = "$SYS/broker/connection/"

// neverReported returns why a filter below $SYS gets no messages. A filter that matches statistics
// is taken to be meant for them, even if it also matches the states of Mosquitto's bridges.
func neverReported(filter string, use Use, s Settings) string {
	const client = EMQXEvents + "+/clients/+/"
	events := Overlaps(filter, client+"connected") || Overlaps(filter, client+"disconnected")
	optional := matchesStatistics(filter, mosquittoStatistics)
	values := matchesStatistics(filter, statistics) || optional && s.Mosquitto
	states := matchesBridgeState(filter)

	switch {
	case (events || values || optional && !states) && use == Stream:
		return "statistics and events in $SYS reach no shared subscription, queue or history"
	case events && s.EMQX, values && !s.NoStatistics:
		return ""
	case values:
		return "this node publishes no statistics, since --sys-interval is 0"
	case states:
		return ""
	case optional:
		return "Mosquitto's statistics need --mosquitto-statistics"
	case events:
		return "events below $SYS/brokers/ need --emqx-topics"
	case strings.HasPrefix(filter, ReceiptPrefix):
		return "a receipt needs a SUBSCRIBE with only that one topic"
	case filter == "$SYS/progress":
		return "progress is asked for with the user property foxmq-progress"
	}
	return "FoxMQ has no such topic below $SYS; subscribe to $SYS/# to see them"
}

func matchesBridgeState(filter string) bool {
	return strings.HasPrefix(filter, bridgeStates) || Overlaps(filter, BridgeState("+"))
}
