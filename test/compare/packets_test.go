package compare

import (
	"cmp"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// namespace is a topic level and a prefix of client IDs. It keeps apart the scripts on one broker.
type namespace string

// add inserts the namespace into a topic or filter, behind any levels that must come first.
// A name that had "~" in the script has it already.
func (n namespace) add(name string) string {
	kept := 0
	switch {
	case name == "" || strings.Contains(name, string(n)):
		return name
	case strings.HasPrefix(name, "$share/"):
		kept = 2
	case name[0] == '$' || name[0] == '/':
		kept = 1
	}

	levels := strings.SplitN(name, "/", kept+1)
	levels[len(levels)-1] = string(n) + "/" + levels[len(levels)-1]
	return strings.Join(levels, "/")
}

func (n namespace) remove(name string) string { return strings.Replace(name, string(n)+"/", "", 1) }

func (s step) version() mqtt.Version {
	return cmp.Or(map[string]mqtt.Version{"3.1": mqtt.V31, "5": mqtt.V5}[s.text("v")], mqtt.V311)
}

func (n namespace) connect(s step) *mqtt.Connect {
	p := &mqtt.Connect{
		Version:           s.version(),
		Bridge:            s.has("bridge"),
		CleanStart:        !s.has("resume"),
		KeepAlive:         uint16(s.number("keepalive")),
		HasUsername:       s.has("user"),
		Username:          s.text("user"),
		HasPassword:       s.has("password") || s.has("user") && !s.has("no-password"),
		Password:          []byte(password),
		SessionExpiry:     uint32(s.number("session")),
		ReceiveMaximum:    uint16(s.number("receive")),
		TopicAliasMaximum: uint16(s.number("aliases")),
		MaximumPacketSize: uint32(s.number("max-packet")),
		UserProperties:    s.properties(),
	}
	if !s.has("no-id") {
		p.ClientID = string(n) + s.client + s.text("id")
	}
	if s.has("password") {
		p.Password = []byte(s.text("password"))
	}

	if s.has("will") {
		m := n.publish(s)
		p.Will = &mqtt.Will{
			Topic: n.add(s.text("will")), Payload: m.Payload, QoS: m.QoS, Retain: m.Retain,
			HasExpiry: m.HasExpiry, Expiry: m.Expiry, Forward: m.Forward, Delay: uint32(s.number("delay")),
		}
	}
	return p
}

func (n namespace) publish(s step) *mqtt.Publish {
	properties := mqtt.Forwarded{
		Text:            s.has("utf8"),
		ContentType:     s.text("type"),
		ResponseTopic:   s.text("reply"),
		CorrelationData: []byte(s.text("correlation")),
		UserProperties:  s.properties(),
	}
	for _, value := range s.all("property") {
		properties.UserProperties = properties.UserProperties.Add("key", value)
	}

	return &mqtt.Publish{
		Topic:      n.add(s.text("topic")),
		Payload:    []byte(s.text("say") + strings.Repeat(".", s.number("pad"))),
		QoS:        byte(s.number("qos")),
		Retain:     s.has("retain"),
		HasExpiry:  s.has("expiry"),
		Expiry:     uint32(s.number("expiry")),
		TopicAlias: uint16(s.number("alias")),
		Forward:    properties.Append(nil),
	}
}

func (n namespace) subscribe(s step) *mqtt.Subscribe {
	p := &mqtt.Subscribe{SubscriptionID: uint32(s.number("id")), UserProperties: s.properties()}
	for _, filter := range s.all("filter") {
		p.Subscriptions = append(p.Subscriptions, mqtt.Subscription{
			Filter:            n.add(filter),
			QoS:               byte(s.number("qos")),
			NoLocal:           s.has("no-local"),
			RetainAsPublished: s.has("as-published"),
			RetainHandling:    byte(s.number("handling")),
		})
	}
	return p
}

// The odd flags that a step can ask for: in a packet's first byte, and among the flags of CONNECT.
var (
	oddHeader  = map[string]byte{"dup": 0x08, "no-flags": 0x02}
	oddConnect = map[string]byte{
		"reserved-flag": 0x01, "will-qos-flag": 0x08, "will-retain-flag": 0x20, "password-flag": 0x40,
		"user-flag": 0x80,
	}
)

// sloppy is a packet with the odd flags of a step, which the encoder would not write.
type sloppy struct {
	mqtt.Packet
	step step
}

func (s sloppy) Append(dst []byte, v mqtt.Version) []byte {
	packet := s.Packet.Append(nil, v)
	for _, option := range s.step.options {
		packet[0] ^= oddHeader[option]
		if flag, ok := oddConnect[option]; ok {
			name := strings.Index(string(packet), "MQ")
			packet[name+int(packet[name-1])+1] |= flag // behind the protocol's name and level
		}
	}
	return append(dst, packet...)
}
