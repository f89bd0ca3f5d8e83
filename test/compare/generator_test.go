package compare

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Few topics and filters, so that they often meet. The odd ones are legal, and the bad ones are not,
// or are at least discouraged.
var (
	topics = []string{
		"home/hall/lamp", "home/hall/lamp", "home/hall/door", "home/attic/lamp", "home/hall", "home/device/x",
	}
	oddTopics = []string{
		"home", "home/", "home//lamp", "/home/hall", "home/Hall/lamp", "home/living%20room/lamp", "home/küche/lamp",
		"home/🦊", "home/$state", "$app/state", "home/%EF%BB%BFhall", "home/hall/lamp%20", "home/viewer/x", "home/*",
	}
	controlTopics = []string{
		"home/hall/lamp%0D", "home/hall/lamp%0A", "home/hall/%09", "home/hall/%7F", "home/hall/%C2%85",
		"home/hall/%EF%BF%BF",
	}
	badTopics  = []string{"home/hall/lamp%00", "home/hall/k%FCche", "home/+/lamp", "home/hall/#", "", "$SYS/mine"}
	filters    = []string{"home/#", "home/#", "home/+/lamp", "home/hall/+", "home/hall/#", "home/hall/lamp", "home/+"}
	oddFilters = []string{"+/+/+", "/#", "$app/#", "home/", "home/+/#", "home/hall/door", "home/küche/+", "other/#"}
	badFilters = []string{"home/#/lamp", "home/hall#", "home/+x", "", "home/hall/lamp%0D", "home/%00"}

	oddConnects = []string{
		"will-qos-flag", "will-qos-flag", "will-retain-flag", "reserved-flag", "user-flag", "password-flag",
		"user-flag password-flag", "user=admin no-password", "user=admin password=wrong", "user=stranger", "password=x",
		"user= password=", "user= no-password", "user=admin%0D", "no-id", "no-id resume", "id=%20of%20müller",
		"id=-with-many-more-than-23-characters", "id=%0A", "id=%00", "id=:1.2@x", "will=", "will=home/%23",
		"will=$SYS/mine",
	}
	oddProperties = []string{"property=", "reply=answers/%23", "utf8 say=%FF", "expiry=0", "expiry=36000000"}
)

// generator writes a random script. It knows nothing of what the brokers answer.
type generator struct {
	*rand.Rand
	setup     setup
	script    script
	emptied   map[string]bool // a topic gets one empty message, so that no two messages are alike
	waits     int             // how many more short intervals the script may have; each takes seconds
	actors    []*actor        // those of the extended script
	group     string          // the shared subscription of the extended script
	snapshots bool            // the extended script has snapshots, and therefore holds no message at QoS 2
	hard      int             // how many more messages picky clients may hold; a full window would stop the barrier
}

// actor is a client, with the habits that it keeps over its connections.
type actor struct {
	name    string
	version string
	user    string
	habits  string
	keeps   bool // it usually wants a persistent session
	online  bool

	subscription string // in the extended setup, the options of the SUBSCRIBE that follows each CONNECT
}

func generate(seed uint64, s setup) script {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), setup: s, emptied: map[string]bool{}, hard: 4}
	if s == extended {
		return g.extendedScript()
	}
	if g.chance(20) {
		g.waits = 2
	}

	actors := []*actor{g.actor("ann"), g.actor("bob"), g.actor("cy"), g.actor("dee")}[:2+g.IntN(3)]
	for length := 25 + g.IntN(30); len(g.script) < length; {
		g.act(actors[g.IntN(len(actors))])
	}

	// Bring to light what waits in sessions, and what is retained.
	for _, a := range actors {
		g.add(a, "drop")
		g.connect(a)
	}
	last := &actor{name: "last"}
	g.add(last, "connect v=5 user=admin")
	g.add(last, "subscribe filter=home/# qos=2")

	if g.setup == guarded && g.chance(2) {
		g.script = nil // a flood takes too long to shrink, so it stands alone
		g.flood()
	}
	return g.script
}

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

func (g *generator) oneOf(words ...string) string { return words[g.IntN(len(words))] }

// maybe returns one of the words, or nothing.
func (g *generator) maybe(percent int, words ...string) string {
	return when(g.chance(percent), " "+g.oneOf(words...)+" ")
}

func (g *generator) add(a *actor, words ...string) {
	g.script = append(g.script, parseScript(a.name+" "+strings.Join(words, " "))...)
}

// v5 returns the options if the actor's version has them.
func (a *actor) v5(options ...string) string {
	return when(a.version == "v=5", strings.Join(options, " "))
}

func (g *generator) actor(name string) *actor {
	a := &actor{name: name, version: g.oneOf("v=3.1", "v=3.1.1", "v=3.1.1", "v=5", "v=5", "v=5"), keeps: g.chance(60)}
	a.user = g.user()
	a.habits = g.maybe(55, "picky", "picky", "late-pubcomp", "acks-twice", a.v5("receive=1"), a.v5("receive=3"),
		a.v5("max-packet=500"), when(a.version != "v=5", "bridge"))
	return a
}

func (g *generator) user() string {
	return g.oneOf("user=admin", "user=admin", "user=admin", "user=device", "user=device", "user=viewer", "")
}

func (g *generator) qos() string { return g.oneOf("", "qos=1", "qos=1", "qos=2") }

func (g *generator) node() string { return fmt.Sprint("node=", g.IntN(5)) }

func (g *generator) interval() string {
	if g.waits > 0 && g.chance(30) {
		g.waits--
		return "1"
	}
	return g.oneOf("3600", "7200")
}

func (g *generator) topic() string {
	switch n := g.IntN(100); {
	case n < 12:
		return g.oneOf(oddTopics...)
	case n < 27:
		return g.oneOf("jobs/a", "jobs/b", "tasks/a", "tasks/b")
	}
	return g.oneOf(topics...)
}

func (g *generator) filter() string {
	if g.chance(15) {
		return "filter=" + g.oneOf(oddFilters...)
	}
	return "filter=" + g.oneOf(filters...)
}

// payload returns one that no other step has.
func (g *generator) payload() string {
	if g.hard > 0 && g.chance(20) {
		g.hard--
		return fmt.Sprint("say=hard", len(g.script))
	}
	return fmt.Sprint("say=m", len(g.script))
}

func (g *generator) properties() string {
	return g.maybe(10, "utf8") + g.maybe(10, "type=text/plain") + g.maybe(10, "reply=answers correlation=%00%FF") +
		g.maybe(15, "property=b property=a property=b")
}

func (g *generator) act(a *actor) {
	if !a.online {
		if len(g.script) < 8 || g.chance(40) {
			g.connect(a)
			g.subscribe(a)
		}
		return
	}

	switch n := g.IntN(100); {
	case n < 46:
		g.publish(a)
	case n < 51:
		g.add(a, "burst topic="+g.topic(), fmt.Sprintf("say=m%d count=%d", len(g.script), 2+g.IntN(8)),
			"qos="+g.oneOf("0", "1", "2", "110"))
	case n < 61:
		g.subscribe(a)
	case n < 66:
		g.add(a, "unsubscribe", g.filter(), g.maybe(30, g.filter(), "filter=$share/all/jobs/+"))
	case n < 70:
		g.add(a, "ack", g.maybe(30, "backwards"))
	case n < 75:
		g.connect(a)
	case n < 87:
		g.leave(a)
	case n < 95:
		g.visit()
	default:
		g.blunder(a)
	}
}

func (g *generator) connect(a *actor) {
	if g.chance(5) {
		a.user = g.user()
	}

	session := a.v5(g.maybe(20, "resume"))
	if a.keeps {
		session = g.maybe(90, "resume") + a.v5(g.maybe(90, "session="+g.interval(), "session=4294967295"))
	}
	will := ""
	if g.chance(40) {
		will = strings.Join([]string{
			"will=" + g.oneOf(topics...), g.qos(), g.maybe(30, "retain"),
			a.v5(g.properties(), g.maybe(30, "delay="+g.interval()), g.maybe(10, "expiry=3600")),
		}, " ")
	}

	g.add(a, "connect", a.version, g.node(), a.user, a.habits, session, will, g.payload(),
		g.maybe(60, "keepalive=3600", "keepalive=65535"), a.v5(g.maybe(30, "aliases=2")),
		g.maybe(15, "early="+g.topic(), "meanwhile="+g.topic()))
	a.online = true
}

func (g *generator) leave(a *actor) {
	goodbye := "disconnect " + a.v5(g.maybe(20, "with-will"), when(a.keeps, g.maybe(20, "session=0", "session=3600")))
	g.add(a, g.oneOf("drop", goodbye), g.maybe(15, "last="+g.oneOf(topics...)))
	a.online = false
}

func (g *generator) publish(a *actor) {
	qos := g.qos()
	name := g.topic()
	content := g.payload() + g.maybe(35, "retain") + g.maybe(6, "pad=1000", "pad=19000", "pad=30000")
	if !g.emptied[name] && g.chance(10) {
		g.emptied[name] = true
		content = g.maybe(80, "retain")
	}

	g.add(a, "publish topic="+name, content, qos,
		when(qos != "", g.maybe(5, "dup")), when(qos == "qos=2", g.maybe(15, "twice")),
		a.v5(g.properties(), g.maybe(25, "alias=1", "alias=10"), g.maybe(25, "expiry="+g.interval())))
}

func (g *generator) subscribe(a *actor) {
	options := a.v5(g.maybe(40, "id=1", "id=2", "id=3"), g.maybe(20, "as-published"),
		g.maybe(30, "handling=1", "handling=2"))

	switch n := g.IntN(100); {
	case n < 15 && !strings.Contains(a.habits, "picky") && !strings.Contains(a.habits, "max-packet"):
		// The members of this group are alike, so that it does not matter which one gets a message.
		g.add(a, "subscribe filter=$share/all/jobs/+ qos=1")
	case n < 25:
		g.add(a, "subscribe filter=$share/"+a.name+"/tasks/#", g.qos(), options)
	default:
		g.add(a, "subscribe", g.filter(), g.maybe(15, g.filter(), "filter=$share/"+a.name+"/tasks/#"), g.qos(), options,
			a.v5(g.maybe(15, "no-local")))
	}
}

// visit adds a client that comes once, and has an odd CONNECT, odd text or a bad link.
func (g *generator) visit() {
	guest := &actor{name: fmt.Sprint("guest", len(g.script)), version: g.oneOf("v=3.1", "v=3.1", "v=3.1.1", "v=5")}
	switch {
	case g.chance(15):
		g.add(guest, "interrupt user=admin resume session=3600 qos=2 topic="+g.topic(), guest.version, g.payload())
	case g.chance(25):
		text := "topic=" + g.oneOf(controlTopics...)
		if g.chance(25) {
			text = "topic=" + g.topic() + " " + g.oneOf("type=text%0A", "property=two%0Alines")
		}
		g.add(guest, "connect user=admin", guest.version, g.node())
		g.add(guest, "publish", text, g.payload(), g.qos(), g.maybe(50, "retain"))
	case g.chance(10):
		will := g.oneOf(g.oneOf(controlTopics...), "home/hall/lamp pad=30000")
		g.add(guest, "connect user=admin will="+will, guest.version, g.node(), g.payload())
	case g.interval() == "1":
		g.add(guest, "connect user=admin keepalive=1 will="+g.topic(), guest.version, g.node(), g.payload())
	default:
		g.add(guest, "connect", guest.version, g.node(), g.oneOf(oddConnects...))
		g.publish(guest)
	}
	g.add(guest, "drop")
}

// blunder adds a packet that breaks a rule of MQTT, or comes close. The client may be closed.
func (g *generator) blunder(a *actor) {
	switch n := g.IntN(100); {
	case n < 40:
		g.add(a, "publish topic="+g.oneOf(badTopics...), g.payload(), g.qos(), g.maybe(50, "retain"))
	case n < 55:
		g.add(a, "publish topic="+g.topic(), g.payload(), g.qos(), g.oneOf("dup", a.v5(g.oneOf(oddProperties...))))
	case n < 65:
		g.add(a, g.oneOf("subscribe", "unsubscribe"), "filter="+g.oneOf(badFilters...))
	case n < 80:
		g.add(a, g.oneOf("subscribe", "unsubscribe"), g.filter(), g.oneOf("dup", "no-flags"))
	default:
		g.add(a, "stray packet="+g.oneOf("puback", "pubrec", "pubrel", "pubcomp"))
	}
	a.online = g.chance(30)
}

// flood sends a consumer more messages than a session holds, or than there are packet identifiers.
func (g *generator) flood() {
	sensor, consumer := g.actor("sensor"), g.actor("consumer")
	away := g.chance(50)
	connect := "connect user=admin resume session=3600 " + consumer.version + when(!away, g.maybe(80, "picky"))

	g.add(sensor, "connect user=admin", g.node())
	g.add(consumer, connect, g.node())
	g.add(consumer, "subscribe filter=flood qos=1")
	g.add(sensor, "publish topic=flood qos=1 say=hard")

	if away {
		g.add(consumer, g.oneOf("drop", "disconnect"))
	}
	g.add(sensor, fmt.Sprint("burst topic=flood qos=1 say=m count=", sessionLimit+g.IntN(100)))
	if away {
		g.add(consumer, connect, g.node(), g.maybe(80, "meanwhile=flood"))
		g.add(consumer, "drop")
		g.add(consumer, connect, g.node())
	}
	g.add(sensor, "publish topic=flood qos=1 say=present")
}
