package migrate

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/test/kit"
)

// importBridge returns the only bridge of a configuration, and the written files by their names.
func importBridge(t *testing.T, text string) (*spec.Plan, map[string][]byte) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "m.conf")
	kit.Must(t, os.WriteFile(path, []byte(text), 0o600))
	all, err := Mosquitto(path, "out", func(string) {})
	kit.Must(t, err)

	written := map[string][]byte{}
	for _, f := range all {
		written[filepath.Base(f.Path)] = f.Data
	}
	plans, err := spec.Parse(spec.File, written[spec.File])
	kit.Must(t, err)
	return plans[0], written
}

func TestAnOutageLosesWhatItDoesInMosquitto(t *testing.T) {
	const v5, queues = "bridge_protocol_version mqttv50\n", "queue_qos0_messages true\n"
	for text, want := range map[string]struct {
		dropsQoS0 bool
		clean     string
	}{
		"":                                       {true, ""},
		"start_type lazy":                        {true, ""},
		queues:                                   {false, ""},
		queues + "queue_qos0_messages false":     {true, ""},
		queues + "cleansession true":             {true, "both"},
		v5:                                       {true, "in"},
		v5 + "local_cleansession true":           {true, "both"},
		v5 + "bridge_session_expiry_interval 0":  {true, "in"},
		v5 + "bridge_session_expiry_interval 60": {true, ""},
	} {
		p, _ := importBridge(t, bridge+text)
		if p.Traits.DropsQoS0 != want.dropsQoS0 || p.MQTT.Clean != want.clean {
			t.Errorf("%q: want %+v:\n%s", text, want, p.Spec.Config)
		}
	}
}

// The QoS decides whether a message outlasts an outage.
func TestALineAtQoS0DoesNotWeakenAnother(t *testing.T) {
	const rest = "topic # out 0 l/ r/\n"
	for _, c := range []struct {
		text, topic, to string
		qos             byte
	}{
		{rest + "topic alarm/# out 1 l/ r/", "l/alarm/a", "r/alarm/a", 1},
		{rest + "topic alarm/# out 1 l/ r/", "l/other", "r/other", 0},
		{rest + "topic alarm/+ out 2 l/ x/", "l/alarm/a", "r/alarm/a", 1},
		{rest + "topic # out 1", "l/a", "r/a", 1},
		{rest + "topic # out 1", "m/a", "m/a", 1},
		{rest + "topic +/alarm out 1", "l/alarm", "r/alarm", 1},
		{rest + "topic +/alarm out 1", "m/alarm", "m/alarm", 1},
		{rest + "topic +/alarm out 1", "l/other", "r/other", 0},
		{rest + "topic l/a out 1\ntopic l/b out 1", "l/b", "r/b", 1},
		{rest + "topic l/a in 1", "l/a", "r/a", 0},
		{"topic +/b/+ out 0 l/ r/\ntopic l/a/# out 1", "l/a/b/c", "r/a/b/c", 1},
	} {
		p, _ := importBridge(t, bridge+c.text)
		rule := p.Match(c.topic)
		if to := rule.Map(spec.Fields{Topic: c.topic}); to != c.to || rule.QoSOf(1) != c.qos {
			t.Errorf("%q: %s becomes %s at QoS %d", c.text, c.topic, to, rule.QoSOf(1))
		}
	}

	p, _ := importBridge(t, "upgrade_outgoing_qos true\n"+bridge+"topic b out 1")
	if p.Match("a").QoSOf(1) != 0 || p.Match("b").QoSOf(0) != 1 {
		t.Errorf("with upgrade_outgoing_qos, the line's QoS must count:\n%s", p.Spec.Config)
	}
}

// topicLines returns so many lines, of which none overlaps another.
func topicLines(count int, rest string) (text string) {
	for i := range count {
		text += fmt.Sprintf("topic other/%d %s\n", i, rest)
	}
	return text
}

func TestOtherLinesLeaveRoomForTheHighestQoS(t *testing.T) {
	const overlap = "topic # out 0 l/ r/\ntopic +/alarm/x out 1\n"
	for _, others := range []string{topicLines(33, "both 1"), topicLines(70, "in 1"), topicLines(70, "out 1")} {
		p, _ := importBridge(t, bridge+overlap+others)
		if p.Match("l/alarm/x").QoSOf(1) != 1 || !p.Traits.DropsQoS0 {
			t.Errorf("an outage loses an alarm, or keeps QoS 0:\n%s", p.Spec.Config)
		}
	}
}

func TestABridgeKeepsQoS0IfALineStaysWeakened(t *testing.T) {
	full := "topic # out 0 l/ r/\ntopic +/alarm/x out 1\n" + topicLines(command.MaxBridgeFilters-3, "out 1")
	const parent = "topic # out 0 l/ r/\ntopic l out 1\n"
	for text, want := range map[string]struct{ drops, remark bool }{
		full:                                {false, true},
		parent:                              {false, true},
		parent + "queue_qos0_messages true": {false, false},
		parent + "cleansession true":        {true, false},
	} {
		written, err := translate(t, bridge+text)
		kit.Must(t, err)
		drops := strings.Contains(written, "queue-qos0 = false")
		remark := strings.Contains(written, ":5: topic: a line with a prefix")
		if drops != want.drops || remark != want.remark || strings.Contains(written, "-part2") {
			t.Errorf("want %+v:\n%s", want, written)
		}
	}
}

func TestSwitchesThatBridgesTakeOverAreReportedSo(t *testing.T) {
	for _, name := range []string{"queue_qos0_messages", "upgrade_outgoing_qos"} {
		for rest, want := range map[string]string{"": "no counterpart", bridge: "applies to bridges only"} {
			written, err := translate(t, name+" true\n"+rest)
			if err != nil || !strings.Contains(written, name+": "+want) || strings.Count(written, name) != 1 {
				t.Errorf("want %q, got %v:\n%s", want, err, written)
			}
		}
	}
}

func TestABridgeKeepsMosquittosClientID(t *testing.T) {
	host, err := os.Hostname()
	kit.Must(t, err)
	for text, want := range map[string]string{"": host + ".To.Cloud", "remote_clientid edge": "edge"} {
		if p, _ := importBridge(t, "connection To.Cloud\naddress a\ntopic a\n"+text); p.MQTT.ClientID != want {
			t.Errorf("got %q, want %q", p.MQTT.ClientID, want)
		}
	}
}

// A broker without retained messages closes the connection for one.
func TestABirthHeedsOutgoingRetain(t *testing.T) {
	p, _ := importBridge(t, bridge+"notification_topic up\nbridge_outgoing_retain false")
	if p.MQTT.Birth.Retain || p.Match("a").RetainOf(true) {
		t.Error(p.Spec.Config)
	}
}

// writeCertificate writes the certificate of an authority. All have the same key.
func writeCertificate(t *testing.T, path, name, issuer string) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true}
	parent := &x509.Certificate{Subject: pkix.Name{CommonName: cmp.Or(issuer, name)}}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), key)
	kit.Must(t, err)
	kit.Must(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
}

func namesIn(text []byte) (names []string) {
	for _, cert := range certificatesIn(text) {
		names = append(names, cert.Subject.CommonName)
	}
	return names
}

func TestABridgeTrustsWhatMosquittoTrusts(t *testing.T) {
	t.Chdir(t.TempDir())
	kit.Must(t, os.Mkdir("own", 0o700))
	writeCertificate(t, "root.pem", "root", "")
	writeCertificate(t, "own/0123abcd.0", "middle", "root")
	writeCertificate(t, "own/unhashed.pem", "unhashed", "")
	writeCertificate(t, "client.pem", "client", "middle")
	system, _ := readHashed(systemAuthorities) // the system may have none

	const file, dir = "bridge_cafile root.pem\n", "bridge_capath own\n"
	for _, c := range []struct {
		text, check string
		trusted     []string
	}{
		{file, "common-name", []string{"root"}},
		{file + "bridge_insecure false", "common-name", []string{"root"}},
		{file + "bridge_insecure true", "none", []string{"root"}},
		{dir, "common-name", []string{"middle"}},
		{file + dir, "common-name", []string{"root", "middle"}},
		{"bridge_capath /etc/ssl/certs/", "common-name", nil},
		{file + "bridge_capath /etc/ssl/certs", "common-name", append([]string{"root"}, namesIn(system)...)},
	} {
		p, written := importBridge(t, bridge+c.text)
		trusted := namesIn(written[p.MQTT.CAFile])
		if string(*p.MQTT.NameCheck) != c.check || !slices.Equal(trusted, c.trusted) {
			t.Errorf("%q trusts %q:\n%s", c.text, trusted, p.Spec.Config)
		}
	}

	p, written := importBridge(t, bridge+file+dir+"bridge_certfile client.pem\nbridge_keyfile client.pem")
	if sent := namesIn(written[p.MQTT.CertFile]); !slices.Equal(sent, []string{"client", "middle"}) {
		t.Errorf("the bridge sends the certificates %q", sent)
	}
	if _, err := translate(t, bridge+"bridge_capath ."); err == nil || !strings.Contains(err.Error(), "rehash") {
		t.Errorf("a directory without hashes: %v", err)
	}
}
