package compare

import (
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// These functions recognize the steps after which the brokers' states would differ, as listed.

func (s situation) subscribesTo(chosen func(filter string) bool) bool {
	return s.verb != "unsubscribe" && slices.ContainsFunc(s.all("filter"), chosen)
}

// mayRetain reports whether the step can leave a retained message that matches the filter.
func (s step) mayRetain(filter string) bool {
	_, filter, _ = topic.Parse(filter)
	return s.has("retain") && topic.Match(filter, s.text("topic")+s.text("will"))
}

// holdsOverlapping: the QoS of a copy decides whether an unfinished delivery is repeated.
func holdsOverlapping(s situation) bool {
	if hello := s.lastConnect(s.client); !hello.has("picky") && !hello.has("late-pubcomp") {
		return false
	}

	all := slices.AppendSeq(s.all("filter"), maps.Keys(s.subscribed(s.client)))
	return s.subscribesTo(func(filter string) bool {
		return slices.ContainsFunc(all, func(other string) bool { return other != filter && overlap(filter, other) })
	})
}

func overlap(a, b string) bool {
	return slices.ContainsFunc(slices.Concat(topics, oddTopics), func(name string) bool {
		return topic.Match(a, name) && topic.Match(b, name)
	})
}

func asksForOwnRetained(s situation) bool {
	noLocal := s.has("no-local") || s.lastConnect(s.client).has("bridge")
	return noLocal && s.subscribesTo(func(filter string) bool {
		return slices.ContainsFunc(s.earlier, func(e step) bool { return e.client == s.client && e.mayRetain(filter) })
	})
}

func changesOptions(s situation) bool {
	return s.subscribesTo(func(filter string) bool {
		old, ok := s.subscribed(s.client)[filter]
		return ok && (old.has("no-local") != s.has("no-local") || old.has("as-published") != s.has("as-published"))
	})
}

func expiresAtOnce(s situation) bool { return s.text("expiry") == "0" }

func takesOverWill(s situation) bool {
	old := s.lastConnect(s.client)
	continues := s.verb == "connect" && s.has("resume") && old.persistent()
	return s.online && continues && old.has("will") && !old.has("delay")
}

func widensRights(s situation) bool {
	old := s.lastConnect(s.client)
	mayGain := old.text("user") != "admin" && old.text("user") != s.text("user")
	return s.setup == guarded && s.verb == "connect" && s.has("resume") && old.persistent() && mayGain
}

func endsBeforeWill(s situation) bool {
	delayed := s.lastConnect(s.client).has("delay")
	if s.verb == "connect" {
		return s.has("delay") && !s.persistent() || delayed && !s.has("resume")
	}
	return delayed && s.text("session") == "0" && s.has("with-will")
}

func joinsGroupPersistently(s situation) bool {
	ofSeveral := func(filter string) bool { return strings.HasPrefix(filter, "$share/all/") }
	return s.lastConnect(s.client).persistent() && s.subscribesTo(ofSeveral)
}

func sharesDenied(s situation) bool {
	user := s.lastConnect(s.client).text("user")
	return s.setup == guarded && s.subscribesTo(func(filter string) bool {
		allowed := user == "admin" || user == "device" && strings.Contains(filter, "/jobs/")
		return isShared(filter) && !allowed
	})
}

func hasInvalidFilter(s situation) bool {
	return slices.ContainsFunc(s.all("filter"), func(filter string) bool {
		return !topic.ValidFilter(filter) && !strings.Contains(filter, "\x00")
	})
}

// isDiscouraged reports whether MQTT advises against a character, but does not forbid it.
func isDiscouraged(r rune) bool {
	return r != 0 && unicode.In(r, unicode.Cc, unicode.Noncharacter_Code_Point)
}

func namesControlCharacter(s situation) bool {
	return strings.ContainsFunc(s.text("id")+s.text("user")+s.text("filter"), isDiscouraged)
}

func mislabelsPayload(s situation) bool { return s.has("utf8") && !utf8.ValidString(s.text("say")) }

func sharesWithNoLocal(s situation) bool { return s.has("no-local") && s.subscribesTo(isShared) }

func repliesToWildcard(s situation) bool { return strings.ContainsAny(s.text("reply"), "+#") }

func repeatsQoS0(s situation) bool {
	return s.verb == "publish" && s.has("dup") && !s.has("qos") && s.lastConnect(s.client).version() != mqtt.V31
}

func getsOwnWill(s situation) bool {
	if s.verb == "connect" {
		return s.has("resume") && outcome{situation: s, receiver: s.client}.matches(s.text("will")) > 0
	}
	will := s.lastConnect(s.client).text("will")
	return s.subscribesTo(func(filter string) bool { return topic.Match(filter, will) })
}

func hasOldFlags(s situation) bool {
	usual := s.verb == "publish" && s.has("qos")
	return (s.has("dup") && !usual || s.has("no-flags")) && s.lastConnect(s.client).version() == mqtt.V31
}

func sharesRetained(s situation) bool {
	return s.subscribesTo(func(filter string) bool {
		return isShared(filter) && slices.ContainsFunc(s.earlier, func(e step) bool { return e.mayRetain(filter) })
	})
}
