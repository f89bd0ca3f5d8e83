package migrate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/test/kit"
)

const (
	serverTLS   = "\ncertfile server.crt\nkeyfile server.key\n"
	requiredTLS = serverTLS + "cafile clients.crt\nrequire_certificate true\n"
	mutualTLS   = requiredTLS + "use_identity_as_username true\n"
	acl         = "topic public/#\ntopic write inbox\nuser ann\ntopic home/#\ntopic deny home/safe\npattern devices/%u/#\n"
)

// An attempt is "URL CLIENT_ID TOPIC BYTES": a client publishes, and must get its own message. The
// client "cert" has ann's certificate, and "nameless" one without a common name.
// Both brokers allow those in yes, and neither those in no.
var configurations = map[string]struct {
	text    string
	more    map[string]string
	yes, no []string
}{
	"container": {
		text: "persistence true\nlog_dest stdout\nlistener P1 127.0.0.1\nallow_anonymous true",
		yes:  []string{"HOST:P1 c a 1", "any:thing@HOST:P1 c a 1"},
	},
	"includes": {
		text: "# Local settings go into conf.d\npid_file DIR/pid\ninclude_dir DIR/conf.d",
		more: map[string]string{
			"conf.d/a.conf":     "listener P1 127.0.0.1\nallow_anonymous true\n",
			"conf.d/z.conf.bak": "allow_anonymous true\n",
			"conf.d/B.conf":     "allow_anonymous false # at last\r\npassword_file  passwd\r\n",
		},
		yes: []string{"ann:secret@HOST:P1 c a 1"},
		no:  []string{"HOST:P1 c a 1", "ann:wrong@HOST:P1 c a 1", "eve:secret@HOST:P1 c a 1"},
	},
	"guests": {
		text: "port P1\nbind_address 127.0.0.1\nallow_anonymous 1\npassword_file passwd\nacl_file acl",
		yes:  []string{"HOST:P1 c public/a 1", "ann:secret@HOST:P1 c home/a 1", "ann:secret@HOST:P1 c devices/ann/a 1"},
		no: []string{
			"HOST:P1 c home/a 1",
			"HOST:P1 c inbox 1",
			"ann:secret@HOST:P1 c home/safe 1",
			"ann:secret@HOST:P1 c devices/bob/a 1",
			"eve:x@HOST:P1 c public/a 1",
			"ann@HOST:P1 c home/a 1",
		},
	},
	"no passwords": {
		text: "listener P1 127.0.0.1\nallow_anonymous true\nacl_file acl",
		yes:  []string{"HOST:P1 c public/a 1", "ann:x@HOST:P1 c home/a 1", "eve@HOST:P1 c devices/eve/a 1"},
		no:   []string{"HOST:P1 c home/a 1", "eve:x@HOST:P1 c home/a 1", "eve@HOST:P1 c public/a 1"},
	},
	"web": {
		text: "password_file passwd\nlistener P1 127.0.0.1\nlistener P2 127.0.0.1" + serverTLS +
			"tls_version tlsv1.2\nlistener P3 127.0.0.1\nprotocol websockets\nsocket_domain ipv4" + serverTLS,
		yes: []string{
			"ann:secret@HOST:P1 c a 1", "mqtts://ann:secret@HOST:P2 c a 1", "wss://ann:secret@HOST:P3 c a 1",
		},
		no: []string{"mqtts://HOST:P2 cert a 1", "wss://HOST:P3 c a 1", "ann:secret@HOST:P2 c a 1"},
	},
	"certificates": {
		text: "allow_anonymous true\nlistener P1 127.0.0.1\nlistener P2 127.0.0.1" + mutualTLS,
		yes:  []string{"mqtts://HOST:P2 cert a 1", "HOST:P1 c a 1"},
		no:   []string{"mqtts://HOST:P2 c a 1", "mqtts://ann@HOST:P2 c a 1", "mqtts://ann@HOST:P2 nameless a 1"},
	},
	"certificates and ACL": {
		text: "acl_file acl\nlistener P1 127.0.0.1" + mutualTLS,
		yes:  []string{"mqtts://HOST:P1 cert home/a 1", "mqtts://bob@HOST:P1 cert devices/ann/a 1"},
		no:   []string{"mqtts://HOST:P1 cert other 1", "mqtts://ann:secret@HOST:P1 c home/a 1"},
	},
	"certificates or passwords": {
		text: "password_file passwd\nacl_file acl\nlistener P1 127.0.0.1\nlistener P2 127.0.0.1" + mutualTLS,
		yes:  []string{"mqtts://HOST:P2 cert home/a 1", "ann:secret@HOST:P1 c home/a 1"},
		no: []string{
			"mqtts://HOST:P2 cert home/safe 1", "mqtts://ann:secret@HOST:P2 c home/a 1", "eve@HOST:P1 c devices/eve 1",
		},
	},
	"certificates and passwords": {
		text: "password_file passwd\nlistener P1 127.0.0.1" + requiredTLS,
		yes:  []string{"mqtts://ann:secret@HOST:P1 cert a 1", "mqtts://ann:secret@HOST:P1 nameless a 1"},
		no: []string{
			"mqtts://ann:secret@HOST:P1 c a 1", "mqtts://ann:x@HOST:P1 cert a 1", "mqtts://HOST:P1 cert a 1",
		},
	},
	"socket first": {
		text: "per_listener_settings true\nlistener 0 s\nallow_anonymous true\nlistener P1 127.0.0.1\nallow_anonymous true\nacl_file acl",
		yes:  []string{"HOST:P1 c public/a 1", "unix://DIR/s c a 1"}, no: []string{"HOST:P1 c a 1"},
	},
	"per listener": {
		text: "per_listener_settings true\nlistener P1 127.0.0.1\nallow_anonymous true\nlistener P2 127.0.0.1\npassword_file passwd",
		yes:  []string{"ann:secret@HOST:P2 c a 1", "HOST:P1 c a 1", "ann:wrong@HOST:P1 c a 1"},
		no:   []string{"HOST:P2 c a 1", "ann:wrong@HOST:P2 c a 1"},
	},
	"open port beside certificates": {
		text: "per_listener_settings true\nlistener P1 127.0.0.1\nallow_anonymous true\n" +
			"listener P2 127.0.0.1" + mutualTLS + "acl_file acl",
		yes: []string{"HOST:P1 c a 1", "ann@HOST:P1 c home/safe 1", "mqtts://HOST:P2 cert home/a 1"},
		no:  []string{"mqtts://HOST:P2 cert home/safe 1", "mqtts://HOST:P2 c a 1"},
	},
	"own files for each listener": {
		text: `per_listener_settings true
			listener P1 127.0.0.1
			password_file passwd
			acl_file acl
			listener P2 127.0.0.1
			password_file other
			acl_file other.acl
			listener P3 127.0.0.1`,
		more: map[string]string{"other.acl": "user ann\ntopic work/#\npattern public/#\n"},
		yes:  []string{"ann:secret@HOST:P1 c home/a 1", "ann:other@HOST:P2 c work/a 1"},
		no: []string{
			"ann:secret@HOST:P1 c work/a 1", "ann:other@HOST:P2 c home/a 1", "ann:other@HOST:P1 c home/a 1",
			"ann:secret@HOST:P2 c work/a 1", "ann:secret@HOST:P3 c home/a 1", "HOST:P3 c public/a 1",
		},
	},
	"certificates on one of two ports": {
		text: "allow_anonymous true\nlistener P1 127.0.0.1" + serverTLS + "listener P2 127.0.0.1" + requiredTLS,
		yes:  []string{"mqtts://HOST:P1 c a 1", "mqtts://HOST:P2 cert a 1"}, no: []string{"mqtts://HOST:P2 c a 1"},
	},
	"certificates in browsers": {
		text: "acl_file acl\nlistener P1 127.0.0.1\nlistener P2 127.0.0.1\nprotocol websockets\nsocket_domain ipv4" +
			mutualTLS,
		yes: []string{"wss://HOST:P2 cert home/a 1"},
		no:  []string{"wss://HOST:P2 cert home/safe 1", "wss://ann@HOST:P2 c home/a 1"},
	},
	"patterns of Mosquitto 2.0": {
		text: "listener P1 127.0.0.1\nallow_anonymous true\nacl_file old.acl",
		more: map[string]string{"old.acl": "topic public/#\npattern plugs/plug-%c\n"},
		yes:  []string{"HOST:P1 c plugs/plug-c 1"}, no: []string{"HOST:P1 c plugs/plug-d 1"},
	},
	"limits": {
		text: `listener P1 127.0.0.1
			max_connections -1
			allow_anonymous true
			clientid_prefixes plant-
			max_packet_size 100000
			message_size_limit 2000
			max_inflight_messages 0
			max_queued_messages 200
			persistent_client_expiration 2m`,
		yes: []string{"HOST:P1 plant-1 a 2000"}, no: []string{"HOST:P1 office-1 a 1", "HOST:P1 plant-1 a 2001"},
	},
	"port last": {
		text: "listener P2 127.0.0.1\nprotocol websockets\nsocket_domain ipv4\nport P1\nbind_address 127.0.0.1\npassword_file passwd",
		yes:  []string{"ann:secret@HOST:P1 c a 1", "ws://ann:secret@HOST:P2 c a 1"}, no: []string{"HOST:P1 c a 1"},
	},
	"sockets": {
		text: "allow_anonymous true\nlistener P1 127.0.0.1 # sensors\nlistener P2 127.0.0.1\nprotocol websockets\nsocket_domain ipv4\nlistener P3 127.0.0.1\nlistener 0 s",
		yes:  []string{"HOST:P1 c a 1", "ws://HOST:P2 c a 1", "unix://DIR/s c a 1", "HOST:P3 c a 1"},
	},
}

func TestSameRights(t *testing.T) {
	for name, c := range configurations {
		t.Run(name, func(t *testing.T) {
			s := newTestbed(t)
			trust := s.credentials()
			for name, text := range c.more {
				s.write(name, text)
			}
			expect := func(broker string, want bool, attempts ...string) {
				for _, a := range attempts {
					if s.allows(a, trust.Clone()) != want {
						t.Errorf("%s: %s: want %v", broker, a, want)
					}
				}
			}
			stop := s.mosquitto("mosquitto.conf", c.text, "P1")
			s.allows("HOST:P1 c a 1", trust.Clone()) // Mosquitto answers only when all its listeners are open
			expect("Mosquitto", true, c.yes...)
			expect("Mosquitto", false, c.no...)
			stop()
			s.run("foxmq import mosquitto mosquitto.conf", 0, "user: no counterpart")
			s.foxmq("")
			expect("FoxMQ", true, c.yes...)
			expect("FoxMQ", false, c.no...)
		})
	}
}

// credentials writes the files that the configurations name, and returns the clients' side of TLS.
func (s *testbed) credentials() *tls.Config {
	s.write("acl", acl)
	s.run("mosquitto_passwd -c -b passwd ann secret", 0)
	s.run("mosquitto_passwd -c -b other ann other", 0)
	kit.WriteCertificate(s, s.dir+"/server.crt", s.dir+"/server.key")
	roots, err := tlsutil.ReadAuthorities(s.dir+"/server.crt", nil)
	kit.Must(s, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	kit.Must(s, err)

	trust := &tls.Config{RootCAs: roots}
	var authorities []byte
	for _, subject := range []pkix.Name{{CommonName: "ann"}, {Organization: []string{"nameless"}}} {
		now := time.Now()
		cert := &x509.Certificate{Subject: subject, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
		kit.Must(s, err)
		authorities = append(authorities, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		trust.Certificates = append(trust.Certificates, tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key})
	}
	kit.Must(s, os.WriteFile(s.dir+"/clients.crt", authorities, 0o600))
	return trust
}

func (s *testbed) allows(attempt string, trust *tls.Config) bool {
	words := strings.Fields(strings.Replace(attempt, "HOST", "127.0.0.1", 1))
	ctx := kit.Context(s)
	got := make(chan string, 2)
	all := trust.Certificates
	trust.Certificates = map[string][]tls.Certificate{"cert": all[:1], "nameless": all[1:]}[words[1]]
	c, err := s.connect(words[0], trust, client.Options{
		ClientID: words[1], OnMessage: func(p *mqtt.Publish) { got <- p.Topic },
	})
	if err != nil {
		return false
	}
	defer c.Close()
	size, _ := strconv.Atoi(words[3])
	if c.Subscribe(ctx, words[2], 1) != nil || c.Publish(ctx, words[2], make([]byte, size), 1, false) != nil {
		return false
	}
	// A later message shows that the first was withheld. Only guests can write what they cannot
	// read, and they may use this topic.
	_ = c.Subscribe(ctx, "public/end", 1)
	_ = c.Publish(ctx, "public/end", nil, 1, false)
	kit.Await(s, attempt, func() bool { return len(got) > 0 })
	return <-got == words[2]
}

func TestSameBridge(t *testing.T) {
	const text = `listener P1 127.0.0.1
		allow_anonymous true
		connection To.Cloud
		address 127.0.0.1:P2
		bridge_cafile server.crt
		remote_username ann
		remote_password secret
		remote_clientid edge
		topic +/temp out 1 rooms/ plant/7/
		topic # in 1 orders/ plant/7/orders/
		topic "" in 2 clock world/time
		topic chat/# both 0 "" "" # both ways
		topic bare out "" ""
		topic odd out "" local/
		topic first out
		topic first out 0 "" renamed/
		topic plain`
	for _, broker := range []string{"Mosquitto", "FoxMQ"} {
		t.Run(broker, func(t *testing.T) {
			s := newTestbed(t)
			s.credentials()
			s.mosquitto("cloud.conf", "password_file passwd\nlistener P2 127.0.0.1"+serverTLS+"listener P3 127.0.0.1",
				"P3")
			if broker == "Mosquitto" {
				s.mosquitto("edge.conf", text, "P1")
			} else {
				s.write("edge.conf", text)
				s.run("foxmq import mosquitto edge.conf", 0, "foxmq bridge apply")
				s.foxmq("")
				kit.Await(t, "the new node takes bridges", func() bool {
					return s.command("foxmq bridge apply --admin-token-file foxmq.d/admin-token"+admin).Run() == nil
				})
			}
			var seen sync.Map
			clients := map[string]*client.Client{}
			for side, addr := range map[string]string{"edge": "127.0.0.1:P1", "cloud": "127.0.0.1:P3"} {
				clients[side] = kit.Dial(t, s.fill(addr), client.Options{
					Username: "ann",
					Password: "secret",
					OnMessage: func(p *mqtt.Publish) {
						if !strings.HasPrefix(string(p.Payload), side) {
							seen.Store(string(p.Payload), p.Topic)
						}
					},
				})
				kit.Subscribe(t, clients[side], "#", 1)
			}
			crossing := map[string]string{
				"edge rooms/a/temp": "plant/7/a/temp", "edge plain": "plain", "edge chat/a": "chat/a",
				"cloud chat/b": "chat/b", "cloud plant/7/orders/a/b": "orders/a/b", "cloud world/time": "clock",
				"edge bare": "bare", "edge local/odd": "odd", "edge first": "renamed/first",
			}
			for from := range crossing {
				kit.Await(t, from, func() bool {
					for _, message := range []string{"edge rooms/a/camera", "edge orders/a", "cloud plain", from} {
						side, topic, _ := strings.Cut(message, " ")
						kit.Publish(t, clients[side], topic, message, 1, false)
					}
					_, ok := seen.Load(from)
					return ok
				})
			}
			for from, to := range seen.Range {
				if crossing[from.(string)] != to {
					t.Errorf("%s arrives as %s", from, to)
				}
			}
		})
	}
}

func TestIntermediatesOfCAFileAreSent(t *testing.T) {
	// Certbot's files have these names, and a fullchain.pem beside them.
	for _, cert := range []string{"cert.pem", "broker.pem"} {
		t.Run(cert, func(t *testing.T) {
			s := newTestbed(t)
			const issue = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes " +
				"-addext subjectAltName=IP:127.0.0.1 "
			s.run(issue+"-subj /CN=root -keyout root.key -out root.pem", 0)
			s.run(issue+"-subj /CN=chain -keyout chain.key -out chain.pem -CA root.pem -CAkey root.key", 0)
			s.run(issue+"-subj /CN=broker -keyout privkey.pem -out "+cert+" -CA chain.pem -CAkey chain.key", 0)
			full, err := s.command("cat " + cert + " chain.pem").Output()
			kit.Must(t, err)
			kit.Must(t, os.WriteFile(s.dir+"/fullchain.pem", full, 0o600))

			const publish = "mosquitto_pub -h 127.0.0.1 -p P1 --cafile root.pem -q 1 -t a -n"
			stop := s.mosquitto("m.conf", "allow_anonymous true\nlistener P1 127.0.0.1\n"+
				"cafile chain.pem\nkeyfile privkey.pem\ncertfile "+cert, "P1")
			s.run(publish, 0)
			stop()

			s.run("foxmq import mosquitto m.conf", 0)
			s.foxmq("")
			s.run(publish, 0)
		})
	}
}

// The manual warns of this, and it is why the import sets unlisted-users and unlisted-names.
func TestACLFileDoesNotBindUnlistedCertificates(t *testing.T) {
	for unlisted, admitted := range map[string]bool{"allow": true, "refuse": false} {
		t.Run(unlisted, func(t *testing.T) {
			s := newTestbed(t)
			trust := s.credentials()
			s.write("m.conf", "acl_file acl\nlistener P1 127.0.0.1"+mutualTLS)
			s.run("foxmq import mosquitto m.conf", 0)
			s.write("empty", "")
			s.run(`sed -i s/unlisted-users.*/password-file="empty"/ foxmq.d/foxmq.toml`, 0)
			s.run("sed -i /^unlisted-names/s/refuse/"+unlisted+"/ foxmq.d/foxmq.toml", 0)
			kit.Must(t, os.Remove(s.dir+"/foxmq.d/permissions.toml"))

			s.foxmq("")
			if got := s.allows("mqtts://HOST:P1 cert home/safe 1", trust); got != admitted {
				t.Errorf("the client may publish: %v; update docs/reference/user-sources.md", got)
			}
		})
	}
}

func TestNothingIsOverwritten(t *testing.T) {
	s := newTestbed(t)
	s.write("m.conf", "")
	s.write("foxmq.d/users.toml", "# mine")
	s.run("foxmq import mosquitto m.conf", 1, "users.toml: file already exists", "new directory")
	s.run("cat foxmq.d/users.toml foxmq.d/foxmq.toml", 1, "# mine")
}

func TestInflightLimitHoldsBackDeliveries(t *testing.T) {
	s := newTestbed(t)
	s.write("m.conf", "listener P1 127.0.0.1\nallow_anonymous true\nmax_inflight_messages 2")
	s.run("foxmq import mosquitto m.conf", 0)
	s.foxmq("")

	var received atomic.Int64
	silent := kit.Dial(t, s.fill("127.0.0.1:P1"), client.Options{
		ManualAck: true, OnMessage: func(*mqtt.Publish) { received.Add(1) },
	})
	kit.Subscribe(t, silent, "a", 1)
	s.run("mosquitto_pub -h 127.0.0.1 -p P1 -q 1 -t a -m x --repeat 20", 0)
	kit.Await(t, "two messages", func() bool { return received.Load() >= 2 })
	kit.Must(t, silent.Ping(kit.Context(t)))
	if n := received.Load(); n != 2 {
		t.Errorf("%d messages are in flight, want 2", n)
	}
}

func TestSocketAloneWithLimitOnWills(t *testing.T) {
	s := newTestbed(t)
	s.write("m.conf", "listener 0 s\nallow_anonymous true\nmessage_size_limit 3")
	s.run("foxmq import mosquitto m.conf", 0)
	s.run("grep mqtt-addr foxmq.d/foxmq.toml", 0, "'off'")
	s.foxmq("")

	const publish = "mosquitto_pub --unix s -V 5 -q 1 -t a -n --will-topic w --will-payload "
	s.run(publish+"123", 0)
	s.run(publish+"1234", int(mqtt.PacketTooLarge))
}
