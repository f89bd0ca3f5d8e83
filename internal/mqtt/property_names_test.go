package mqtt

import (
	"bufio"
	"bytes"
	"strings"
	"testing"
)

// TestNamedPropertiesAreWhatTheDecoderReads: a packet with properties from words has those values.
func TestNamedPropertiesAreWhatTheDecoderReads(t *testing.T) {
	wire := map[string][]byte{}
	for _, line := range []string{
		"publish message-expiry-interval 60",
		"publish payload-format-indicator 1",
		"publish content-type text/plain",
		"publish response-topic a/b",
		"publish correlation-data 7",
		"publish user-property k v",
		"publish user-property k w",
		"subscribe subscription-identifier 268435455",
		"connect maximum-packet-size 70000",
		"connect user-property a b",
	} {
		words := strings.Fields(line)
		var err error
		if wire[words[0]], err = AppendProperty(wire[words[0]], words...); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	read := func(p Packet) Packet {
		t.Helper()
		got, err := NewReader(bufio.NewReader(bytes.NewReader(p.Append(nil, V5))), V5, 1<<20).Next()
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	p := read(&Publish{Topic: "t", Forward: wire["publish"]}).(*Publish)
	f, err := ParseForward(p.Forward)
	if err != nil || p.Expiry != 60 || !f.Text || f.ContentType != "text/plain" ||
		f.ResponseTopic != "a/b" || string(f.CorrelationData) != "7" {
		t.Errorf("publish: %+v, %+v, %v", p, f, err)
	}
	var pairs []string
	for name, value := range f.UserProperties.All() {
		pairs = append(pairs, name+value)
	}
	if got := strings.Join(pairs, " "); got != "kv kw" {
		t.Errorf("user properties: %s", got)
	}
	s := read(&Subscribe{
		PacketID: 1, Subscriptions: []Subscription{{Filter: "a"}}, UserProperties: wire["subscribe"],
	}).(*Subscribe)
	if s.SubscriptionID != 1<<28-1 {
		t.Errorf("subscribe: %+v", s)
	}
	c := read(&Connect{Version: V5, UserProperties: wire["connect"]}).(*Connect)
	if c.MaximumPacketSize != 70_000 || len(c.UserProperties) == 0 {
		t.Errorf("connect: %+v", c)
	}
}

func TestNamedPropertiesThatNoPacketCanHave(t *testing.T) {
	for line, want := range map[string]string{
		"publish":                                          "want a packet",
		"puback reason-string x":                           "unknown packet",
		"publish will-delay-interval 5":                    "has no property",
		"publish color red":                                "has no property",
		"publish user-property a":                          "takes 2 values",
		"publish message-expiry-interval -1":               "want a number from 0 to 4294967295",
		"publish topic-alias 65536":                        "to 65535",
		"publish topic-alias 0":                            "topic alias",
		"publish response-topic a/#":                       "response topic",
		"subscribe subscription-identifier 0":              "forbidden value 0",
		"publish content-type \xff":                        "not UTF-8",
		"will content-type " + strings.Repeat("x", 70_000): "longer than",
	} {
		if _, err := AppendProperty(nil, strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %s", line, err, want)
		}
	}
}
