package conformance

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

const method = "SCRAM-SHA-256"

// TestAuth uses Kafka's SCRAM client, which shares no code with the server.
func TestAuth(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 1)
	printed, err := exec.Command(cluster.Binary(t), "user", "add", "alice", "--scram",
		"--generate-secret", "-O", c.Dir()+"/users.toml").Output()
	kit.Must(t, err)
	secret := strings.TrimSpace(string(printed))
	hangUp(t, c)
	play(t, c, stages[0].place, "auth", func(s *stage) {
		kit.Await(s, "the file to hold", func() bool { return s.tryAlice("wrong") == "CONNACK 86" })
		// prove runs an exchange up to the proof, on a new connection if p is nil.
		prove := func(p *peer, password string) (_ *peer, verify func(named string, signature []byte)) {
			session, first, err := scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism().Authenticate(
				t.Context(), "",
			)
			kit.Must(t, err)
			again := p != nil
			if again {
				p.send(&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: method, AuthData: first})
			} else {
				p = s.connect(mqtt.Connect{AuthMethod: method, AuthData: first})
			}
			challenge := p.next().(*mqtt.Auth)
			if challenge.Code != mqtt.ContinueAuthentication || challenge.AuthMethod != method {
				t.Fatalf("the challenge is %+v", challenge)
			}
			_, proof, err := session.Challenge(challenge.AuthData)
			kit.Must(t, err)
			if again {
				p.ping() // other packets go on meanwhile
			}
			p.send(&mqtt.Auth{Code: mqtt.ContinueAuthentication, AuthMethod: method, AuthData: proof})
			return p, func(named string, signature []byte) {
				if done, _, err := session.Challenge(signature); !done || err != nil || named != method {
					t.Fatalf("method %q, signature %q: %v", named, signature, err)
				}
			}
		}
		join := func() *peer {
			p, verify := prove(nil, secret)
			ack := p.next().(*mqtt.Connack)
			verify(ack.AuthMethod, ack.AuthData)
			return p
		}
		p, verify := prove(join(), secret)
		done := p.next().(*mqtt.Auth)
		verify(done.AuthMethod, done.AuthData)
		prove(p, "wrong")
		p.refused("87")
		p, _ = prove(nil, "wrong")
		p.gets("CONNACK 86", "closed")

		for packet, want := range map[mqtt.Packet]string{
			&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: "OAUTH2-JWT"}:   "8c",
			&mqtt.Auth{Code: mqtt.ContinueAuthentication, AuthMethod: method}: "82",
			&mqtt.Auth{}: "82",
		} {
			p = join()
			p.send(packet)
			p.refused(want)
		}
		first := []byte("n,,n=alice,r=abc")
		for packet, want := range map[mqtt.Packet]string{
			&mqtt.Auth{Code: mqtt.ContinueAuthentication, AuthMethod: "other"}: "8c",
			&mqtt.Auth{Code: mqtt.ContinueAuthentication, AuthMethod: method}:  "86",
			&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: method}:          "82",

			&mqtt.Publish{Topic: "t"}: "82",
		} {
			p = s.connect(mqtt.Connect{AuthMethod: method, AuthData: first})
			p.send(packet)
			p.gets("AUTH", "CONNACK "+want, "closed")
		}
		for _, bad := range []string{
			"", secret, "p=tls-unique,,n=alice,r=a", "n,a=root,n=alice,r=a",
			"n,,n=alice,r=" + strings.Repeat("a", 65_500),
		} {
			s.connect(mqtt.Connect{AuthMethod: method, AuthData: []byte(bad)}).gets("CONNACK 86", "closed")
		}
		s.connect(mqtt.Connect{AuthMethod: method, AuthData: first, MaximumPacketSize: 50}).gets("CONNACK 95", "closed")
		long := strings.Repeat("a", 65_000)
		s.connect(mqtt.Connect{
			AuthMethod:     method,
			AuthData:       first,
			UserProperties: mqtt.UserProperties{}.Add(long, long).Add(long, long),
		}).gets("CONNACK 95", "closed")
	})
}
