package pages

import (
	"net/url"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/test/kit"
)

const markup = `"'><img id=injected src=x onerror=injected=1><script>injected=1</script>`

// markup has a client choose markup for all that it can, and finds it as text wherever that
// is shown.
func (b tour) markup() {
	const id, user, topic, payload = "!id" + markup, "user" + markup, "!topic" + markup, "payload" + markup
	asText := func(texts ...string) {
		b.t.Helper()
		b.sees(texts...)
		b.await(`!window.injected`)
	}
	b.api("POST", "/v1/traces", trace.Spec{Name: "markup", Type: "clientid", ClientID: id, PayloadEncode: "text"})
	b.api("POST", "/v1/bans", admin.BanRequest{Kind: "user", Value: "banned" + markup, Reason: "reason" + markup})
	c := kit.Dial(b.t, b.c.Nodes[1].MQTT, client.Options{
		ClientID: id, Username: user, Password: password, SessionExpiry: 60, ManualAck: true,
	})
	kit.Subscribe(b.t, c, topic, 1)
	b.open("/console")
	b.fill("filter", topic)
	b.click("Subscribe")
	b.sees("Subscribed")
	kit.Publish(b.t, c, topic, payload, 1, true)
	asText(topic, payload)

	b.open("/trace?name=markup")
	asText(id, topic, payload)
	b.follow("Show in the graph")
	asText(id, topic, "Ordered by round")
	for path, texts := range map[string][]string{
		"/clients?like_clientid=" + url.QueryEscape(markup): {id, user},
		"/retained?at=" + url.QueryEscape(topic+"/"):        {id, topic, payload},

		"/subscriptions": {id, topic},
		"/retained":      {topic, payload},
		"/traces":        {id},
		"/bans":          {"banned" + markup, "reason" + markup},
	} {
		b.open(path)
		asText(texts...)
	}
	b.open("/client?id="+url.QueryEscape(id), id, user, topic, payload)
	b.inspect("markup")
}

// oddNames reaches and removes clients and topics whose names mean something in a URL, or on
// a screen.
func (b tour) oddNames() {
	long := strings.Repeat("?/", 32767) + "x"
	for name, shown := range map[string]string{
		"..":                "..",
		"/":                 "/",
		"/a//b/../%2F?c=d&": "/a//b/../%2F?c=d&",
		"\u202egnp\n":       "‹U+202E›gnp‹U+000A›",
		long:                long[:120] + "…",
	} {
		c := kit.Dial(b.t, b.c.Nodes[0].MQTT, client.Options{ClientID: name})
		kit.Publish(b.t, c, name, strings.Repeat("\xff\x00", 100_000), 1, true)
		b.open("/retained")
		b.eval(`$$("td a").find(a => a.textContent == %s).click()`, shown)
		b.sees("00000000  ff 00 ff 00", "195 KiB shown in part")
		if name == long {
			b.inspect("long-topic")
		}
		publisher := b.eval(`$("#message dd a").getAttribute("href")`)
		b.follow("Delete")
		b.sees("Deleted the retained message of " + shown)
		b.open(publisher)
		b.follow("Disconnect")
		b.sees("Disconnected " + shown)
		kit.Await(b.t, "the client is disconnected", func() bool { return c.Err() != nil })
	}
}
