package compare

import (
	"fmt"
	"slices"
	"strings"
)

// theme is a group of FoxMQ's own features. A script has two, so that its steps often meet.
type theme struct {
	join   func(*generator, *actor) string // returns the options of a SUBSCRIBE
	act    func(*generator, *actor)
	quotas []string
}

var (
	queues = theme{
		(*generator).joinQueue, (*generator).useQueue,
		[]string{"queues=0", "waiting=3", "waiting=6", "waiting_bytes=3000"},
	}
	groups = theme{(*generator).joinGroup, (*generator).useGroup, []string{"waiting=4"}}
	values = theme{
		(*generator).watchValues, (*generator).writeValue,
		[]string{"retained=1", "retained_bytes=700", "once_ids=2", "timers=1"},
	}
	claims   = theme{(*generator).joinLine, (*generator).useClaim, []string{"claims=1", "claims=2"}}
	messages = theme{(*generator).watchPresence, (*generator).sendDirect, []string{"direct=2", "waiting=2"}}

	themes = []theme{queues, queues, queues, groups, groups, values, values, values, claims, messages}
)

// extendedScript writes a script for FoxMQ's own topics and properties. Each client has a
// subscription that it makes whenever it connects, as a program does that is restarted.
func (g *generator) extendedScript() script {
	chosen := []theme{themes[g.IntN(len(themes))], themes[g.IntN(len(themes))]}
	anyTheme := func() theme { return chosen[g.IntN(3)/2] }
	g.snapshots = g.chance(60)
	g.group = g.oneOf("g", "foxmq-by-topic.g", "foxmq-by-topic.g", "foxmq-by-client.g")

	for _, name := range []string{"ann", "bob", "cy", "dee"}[:2+g.IntN(3)] {
		a := g.program(name)
		a.subscription = anyTheme().join(g, a)
		g.actors = append(g.actors, a)
	}

	if g.chance(35) {
		quotas := append([]string{"connections=2", "sessions=1", "will_bytes=300"}, anyTheme().quotas...)
		g.add(&actor{name: operator}, "quota user=~alice", g.oneOf(quotas...), g.oneOf(anyTheme().quotas...))
	}

	for length := 25 + g.IntN(25); len(g.script) < length; {
		g.live(g.actors[g.IntN(len(g.actors))], anyTheme())
	}

	// Bring to light what waits, what is retained, and which jobs have failed.
	for _, a := range g.actors {
		g.start(a)
		g.add(a, "finish count=4")
	}
	g.add(&actor{name: "last"}, "connect v=5 filter=state/# filter=$foxmq/holder/~/# foxmq-order=1 foxmq-sender=1")
	g.add(&actor{name: "last"}, "subscribe filter=$queue/~.dead qos=1 foxmq-job=1")
	return g.script
}

// program returns a client that holds all messages that begin with "hard" until a step finishes them.
func (g *generator) program(name string) *actor {
	a := &actor{name: name, version: g.oneOf("v=5", "v=5", "v=5", "v=5", "v=3.1.1"), keeps: g.chance(40)}
	a.user = g.oneOf("user=~alice no-password", "user=~alice no-password", "user=~bert no-password", "")
	a.habits = "picky keepalive=3600 " + a.v5(g.maybe(30, "foxmq-order=1"), g.maybe(30, "foxmq-sender=1"))
	return a
}

func (g *generator) live(a *actor, t theme) {
	switch n := g.IntN(100); {
	case !a.online || n < 4:
		g.start(a)
	case n < 14:
		g.add(a, g.oneOf("drop", "drop", "disconnect "+a.v5(g.maybe(50, "foxmq-unstarted=1"))))
		a.online = false
	case n < 17:
		a.subscription = t.join(g, a)
		g.add(a, "subscribe", a.subscription)
	case n < 20:
		g.add(a, "unsubscribe", strings.Fields(a.subscription)[0])
	default:
		t.act(g, a)
	}
}

// start connects a client and subscribes. It takes over if the client is still connected.
func (g *generator) start(a *actor) {
	// After a takeover, kept jobs would rest for 30 s unless their worker joins the queue again.
	if a.online && !strings.HasPrefix(a.subscription, "filter=$queue/") && g.hasKeptJobs(a) {
		g.add(a, "drop")
	}

	will := ""
	if g.chance(20) {
		will = "will=" + g.oneOf("state/a", "state/b", "$to/~ann/bye") + " " + g.oneOf("retain", "") +
			a.v5(g.maybe(30, "foxmq-if=mine%20~/state/a", "foxmq-delay=1h foxmq-timer=alarm"))
		will += fmt.Sprint(" say=m", len(g.script))
	}

	// A clean start replaces the session, as when a program has lost its state.
	session := when(a.keeps, g.maybe(90, "resume")+"session=3600")
	g.add(a, "connect", a.version, g.node(), a.user, a.habits, session, will, a.subscription)
	a.online = true
}

func (g *generator) hasKeptJobs(a *actor) bool {
	return slices.ContainsFunc(g.script, func(s step) bool { return s.client == a.name && s.has("foxmq-keep-jobs") })
}

// say returns a payload that no other step has.
func (g *generator) say(prefix string) string { return fmt.Sprint("say=", prefix, len(g.script)) }

// content returns the payload and QoS of a message that its receiver may hold.
func (g *generator) content() string {
	qos := g.oneOf("qos=1", g.qos())
	if g.chance(50) || qos == "qos=2" && g.snapshots {
		return g.say("m") + " " + qos
	}
	return g.say("hard") + " " + qos
}

// snapshot may ask for one. Its marker waits for every PUBREL, and the barrier waits behind it.
func (g *generator) snapshot() string {
	return when(g.snapshots, g.maybe(70, "foxmq-snapshot=1 as-published"))
}

func escape(value string) string { return strings.ReplaceAll(value, " ", "%20") }

// instructions returns some that fit any message.
func (g *generator) instructions(a *actor) string {
	return a.v5(g.maybe(20, "foxmq-once=~1", "foxmq-once=~2", "foxmq-once=foxmq?~3"),
		g.maybe(20, "foxmq-reply=1 correlation=c"), g.maybe(5, "foxmq-sender-user=forged", "foxmq-attempt=9"))
}

func (g *generator) joinQueue(a *actor) string {
	settings := g.maybe(70, "foxmq-queue-prefetch=1", "foxmq-queue-prefetch=2", "foxmq-queue-prefetch=4") +
		g.maybe(50, "foxmq-queue-max-attempts=1", "foxmq-queue-max-attempts=2", "foxmq-queue-max-attempts=3") +
		g.maybe(20, "foxmq-queue-max-messages=3", "foxmq-queue-ack-deadline=3600", "foxmq-queue-expiry=7200")
	return "filter=$queue/~/~/work/# qos=1 " +
		a.v5(settings, g.maybe(70, "foxmq-job=1"), g.maybe(40, "foxmq-keep-jobs=1"))
}

func (g *generator) useQueue(a *actor) {
	switch n := g.IntN(100); {
	case n < 30:
		g.add(a, "publish topic=work/a", g.say("hard"), g.oneOf("qos=1", "qos=1", g.qos()), g.instructions(a))
	case n < 48:
		g.add(a, "burst topic=work/b qos=1", g.say("hard"), fmt.Sprint("count=", 2+g.IntN(4)))
	case n < 70:
		g.add(a, "finish", g.maybe(30, "count=2", "count=4"), g.maybe(25, "backwards"))
	case n < 82:
		g.add(a, g.oneOf("drop", a.v5("reject"), a.v5("reject backwards")))
		a.online = g.script[len(g.script)-1].verb != "drop"
	case n < 86:
		odd := a.v5(g.oneOf("foxmq-keep-jobs=only", "foxmq-keep-jobs=2", "foxmq-queue-prefetch=many", ""))
		g.add(a, "subscribe qos=1", g.oneOf("filter=$queue/~", "filter=$queue/~", "filter=$queue/~/~/other"), odd)
	case n < 88:
		g.add(a, "publish topic=$queue/~ qos=1", g.say("m"))
	case n < 92:
		g.add(&actor{name: "undertaker"}, "connect v=5 filter=$queue/~.dead qos=1 foxmq-job=1")
		g.add(&actor{name: "undertaker"}, "disconnect")
	default:
		set := "set filter=~/work/# max_messages=3 at_limit=" + g.oneOf("refuse", "drop-oldest")
		g.add(&actor{name: operator}, g.oneOf(set, set, "purge", "resend", "resend"))
	}
}

func (g *generator) joinGroup(a *actor) string {
	return "filter=$share/" + g.group + "/orders/# " + g.oneOf("qos=1", "qos=1", "qos=1", g.qos()) + " " +
		a.v5(g.maybe(30, "foxmq-sender=1"))
}

func (g *generator) useGroup(a *actor) {
	name := "topic=orders/" + g.oneOf("a", "b", "c")
	switch n := g.IntN(100); {
	case n < 12:
		g.outage()
	case n < 55:
		g.add(a, "publish", name, g.content(), g.instructions(a))
	case n < 75:
		g.add(a, "burst", name, "qos=1 count=3", g.say("hard"))
	default:
		g.add(a, g.oneOf("finish", "finish count=3", "finish backwards", a.v5("reject")))
	}
}

// outage ends all connections, and then lets a guest publish for the group.
func (g *generator) outage() {
	for _, a := range g.actors {
		g.add(a, g.oneOf("drop", "disconnect"))
		a.online = false
	}

	guest := &actor{name: "guest"}
	g.add(guest, "connect")
	for _, key := range []string{"a", "b", "c"} {
		g.add(guest, "publish topic=orders/"+key, g.content())
	}
}

func (g *generator) watchValues(a *actor) string {
	return "filter=state/# " + g.qos() + " " + a.v5(g.snapshot(), g.maybe(30, "foxmq-order=1"),
		g.maybe(30, "foxmq-sender=1"), g.maybe(15, "no-local"))
}

func (g *generator) valueTopic() string {
	return "~/state/" + g.oneOf("a", "a", "a", "a", "b", "b", "b", "c", "secret")
}

func (g *generator) condition() string {
	return g.oneOf("absent", "VERSION", "VERSION", "mine") + " " + g.valueTopic()
}

func (g *generator) writeValue(a *actor) {
	name := g.valueTopic()
	var write string
	switch n := g.IntN(100); {
	case n < 12:
		write = "topic=" + name + " retain " + g.maybe(70, g.say("m"))
	case n < 24:
		write = "topic=$foxmq/first/" + name + " " + g.say("m")
	case n < 46:
		condition := g.oneOf("absent", "VERSION", "VERSION", "mine", g.condition(), g.condition(), "perhaps")
		write = "topic=" + name + " retain " + g.maybe(80, g.say("m")) + a.v5("foxmq-if="+escape(condition))
	case n < 62:
		write = g.ownedValue(a, name) + " " + g.say("m")
	case n < 80:
		write = "topic=$foxmq/atomic say=" + escape(g.envelope())
	default:
		write = g.timer(a, name) + " " + g.say("m")
	}

	isAtomic := strings.Contains(write, "$foxmq/atomic")
	g.add(a, "publish", write, g.oneOf("qos=1", "qos=1", g.qos()), when(!isAtomic, g.instructions(a)))
}

func (g *generator) ownedValue(a *actor, name string) string {
	if a.version == "v=5" && g.chance(60) {
		return "topic=" + name + g.maybe(90, "retain") + " foxmq-until=" + g.oneOf("connection", "session", "1h")
	}
	return "topic=$foxmq/until/" + g.oneOf("connection", "session", "3600", "never") + "/" + name
}

func (g *generator) envelope() string {
	message := func(n int) string {
		const format = `{"topic":%q,"retain":%v,"payload":"m%d-%d"}`
		return fmt.Sprintf(format, g.valueTopic(), g.chance(60), len(g.script), n)
	}

	fields := when(g.chance(50), fmt.Sprintf(`"if":[%q],`, g.condition())) +
		when(g.chance(30), `"once":"~1",`) + when(g.chance(50), `"reply":true,`) + when(g.chance(5), `"odd":1,`)
	return fmt.Sprintf(`{%s"messages":[%s,%s]}`, fields, message(1), message(2))
}

// timer returns the options for one that fires only after the test, or for its cancellation.
func (g *generator) timer(a *actor, name string) string {
	if a.version != "v=5" || g.chance(15) {
		return "topic=$foxmq/delay/" + g.oneOf("3600", "3600", "soon") + "/" + name
	}
	return "topic=" + name + " " + g.oneOf(
		"foxmq-delay=1h", "foxmq-delay=1h foxmq-timer=~alarm", "foxmq-delay=1h foxmq-timer=~alarm",
		"foxmq-cancel=~alarm", "foxmq-cancel=~alarm", "foxmq-delay=5", "foxmq-timer=~alarm")
}

// joinLine claims a name, or watches its holder. The keep alive makes leases outlast the test.
func (g *generator) joinLine(a *actor) string {
	// A persistent session would be told at an unknown step that its claim has ended.
	if a.keeps || g.chance(20) {
		return "filter=$foxmq/holder/~/# " + a.v5(g.snapshot())
	}
	return "filter=$foxmq/claim/~/leader " +
		a.v5(g.maybe(50, "foxmq-resume=the-secret-key-of-"+a.name), g.maybe(30, "foxmq-lease=1h"))
}

func (g *generator) useClaim(a *actor) {
	switch n := g.IntN(100); {
	case n < 35:
		g.add(a, "subscribe", g.joinLine(a))
	case n < 60:
		g.add(a, "unsubscribe filter=$foxmq/claim/~/leader")
	case n < 92:
		g.add(a, "publish topic=state/a retain qos=1", g.say("m"), a.v5("foxmq-if=claim%20TOKEN%20~/leader"))
	default:
		g.add(a, g.oneOf("publish topic=$foxmq/holder/~/leader qos=1", "subscribe filter=$foxmq/claim/~/+",
			"subscribe filter=$share/g/$foxmq/holder/~/#"))
	}
}

func (g *generator) watchPresence(a *actor) string {
	return "filter=$foxmq/presence/~ann filter=$foxmq/presence/~bob " + a.v5(g.snapshot())
}

func (g *generator) sendDirect(a *actor) {
	if g.chance(25) {
		g.add(a, "finish count=2")
		return
	}

	recipient := g.oneOf("ann", "ann", "bob", "bob/inbox", "cy", "nobody", "%252f")
	g.add(a, "publish topic=$to/~"+recipient, g.content(), g.maybe(10, "retain"), g.instructions(a))
}
