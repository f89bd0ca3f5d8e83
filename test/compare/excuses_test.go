package compare

import (
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// An excuse removes one listed difference from an outcome. The rest is still compared.

// accept allows one answer in the place of another.
func (o outcome) accept(mosquitto, foxmq string) {
	for i := range min(len(o.other.answers), len(o.today.answers)) {
		if o.other.answers[i] == mosquitto && o.today.answers[i] == foxmq {
			o.other.answers[i] = foxmq
		}
	}
}

func (in *inbox) forget(answers ...string) {
	in.answers = slices.DeleteFunc(in.answers, func(answer string) bool { return slices.Contains(answers, answer) })
}

// mergeCopies joins the copies that Mosquitto has sent for overlapping filters.
func mergeCopies(o outcome) {
	if o.subscribes() {
		return
	}

	var merged []message
	places := map[[2]string]int{}
	for _, m := range o.other.messages {
		content := [2]string{m.topic, m.payload}
		first, seen := places[content]
		if !seen || o.matches(m.topic) < 2 {
			places[content] = len(merged)
			merged = append(merged, m)
			continue
		}
		merged[first].qos = max(merged[first].qos, m.qos)
		merged[first].ids |= m.ids
		merged[first].retain = merged[first].retain || m.retain
	}
	o.other.messages = merged

	if o.connects() && len(merged) == len(o.today.messages) {
		for i := range merged {
			o.addUnqueuedCopies(&merged[i], o.today.messages[i])
		}
	}
}

// addUnqueuedCopies allows for the copies at QoS 0 that Mosquitto dropped while the client was away.
// FoxMQ's one copy has the options of those subscriptions too.
func (o outcome) addUnqueuedCopies(m *message, foxmq message) {
	matches := func(filter string) bool { return topic.Match(filter, m.topic) }
	for _, s := range o.earlier {
		if s.client == o.receiver && !s.has("qos") && slices.ContainsFunc(s.all("filter"), matches) {
			m.ids |= foxmq.ids & (1 << s.number("id"))
			m.retain = m.retain || foxmq.retain && s.has("as-published")
		}
	}
}

func raiseQoS(o outcome) {
	if o.hello().version() == mqtt.V5 || o.subscribes() || len(o.other.messages) != len(o.today.messages) {
		return
	}
	for i, m := range o.other.messages {
		if o.matches(m.topic) > 1 {
			o.other.messages[i].qos = max(m.qos, o.today.messages[i].qos)
		}
	}
}

// sortRetained applies to a new subscription's messages, also when they are sent again.
func sortRetained(o outcome) {
	replayed := func(m message) bool { return m.retain && (o.subscribes() || m.dup) }
	o.other.sortAmong(replayed)
	o.today.sortAmong(replayed)
}

// letQoS0Pass moves Mosquitto's messages at QoS 0 back to their places among FoxMQ's.
func letQoS0Pass(o outcome) {
	all := o.other.messages
	if len(all) != len(o.today.messages) || !o.hello().has("receive") {
		return
	}
	for place, m := range slices.Backward(o.today.messages) {
		if early := slices.Index(all[:place], m); m.qos == 0 && early >= 0 && all[place] != m {
			copy(all[early:], all[early+1:place+1])
			all[place] = m
		}
	}
}

// allowGap applies only once the client has got all that its full session held.
func allowGap(o outcome) {
	if o.has("meanwhile") && len(o.today.messages) == sessionLimit && len(o.other.messages) == sessionLimit+1 {
		o.other.messages = o.other.messages[:sessionLimit]
		o.today.forget("DISCONNECT 97", "closed")
	}
}

func allowTakenOver(o outcome) {
	if o.verb == "connect" && o.client == o.receiver && o.online {
		o.today.forget("DISCONNECT 8e")
	}
}

func allowTimedOut(o outcome) {
	if o.number("keepalive") == 1 && o.client == o.receiver {
		o.today.forget("DISCONNECT 8d")
	}
}

func acceptTooLarge(o outcome) {
	codes := []string{"83"}
	if o.hello().text("user") != "admin" || strings.HasPrefix(o.text("topic"), "$SYS/") {
		codes = append(codes, "87")
	}
	for _, code := range codes {
		o.accept("PUBACK 95", "PUBACK "+code)
		o.accept("PUBREC 95", "PUBREC "+code)
	}
}

// keepSenderOfControls excuses only the sender's answers. No subscriber may get the message.
func keepSenderOfControls(o outcome) {
	text := o.text("topic") + o.text("will") + o.text("type") + o.text("property")
	closed := slices.Contains(o.other.answers, "closed")
	if o.client != o.receiver || !closed || !strings.ContainsFunc(text, isDiscouraged) {
		return
	}

	stays := !slices.Contains(o.today.answers, "closed")
	refused := !stays && strings.HasPrefix(o.today.answers[0], "CONNACK ")
	if o.verb == "publish" && stays || o.verb == "connect" && refused {
		o.other.answers = slices.Clone(o.today.answers)
	}
}

func closeForLargeWill(o outcome) {
	if o.has("will") && o.number("pad") > payloadLimit && o.client == o.receiver {
		o.other.forget("CONNACK 87")
	}
}

func allowOnePubrec(o outcome) {
	if o.has("twice") && len(o.other.answers) == len(o.today.answers)+1 {
		o.other.answers = slices.Compact(o.other.answers)
	}
}

func acceptUnknownID(o outcome) {
	if o.verb == "stray" {
		o.accept("PUBCOMP", "PUBCOMP 92")
	}
}

func acceptUnusedLevel(o outcome) {
	if o.verb != "unsubscribe" || len(o.other.answers) != 1 {
		return
	}

	words := strings.Fields(o.other.answers[0]) // the packet's type, then a code for each filter
	for i, filter := range o.all("filter") {
		_, used := o.subscribed(o.client)[filter]
		if strings.HasPrefix(filter, "$") && !isShared(filter) && !used && i+1 < len(words) && words[i+1] == "00" {
			words[i+1] = "11"
		}
	}
	o.other.answers[0] = strings.Join(words, " ")
}

func acceptErrorCodes(o outcome) {
	if !slices.Contains(o.other.answers, "closed") || !slices.Contains(o.today.answers, "closed") {
		return
	}
	o.other.forget("DISCONNECT 81", "DISCONNECT 82")
	o.today.forget("DISCONNECT 81", "DISCONNECT 82", "DISCONNECT 90", "CONNACK 81", "CONNACK 82", "CONNACK 90")
}
