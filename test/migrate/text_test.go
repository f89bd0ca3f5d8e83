package migrate

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

const (
	openListener = "listener P1 127.0.0.1\nallow_anonymous true"
	status       = "foxmq status --admin-token-file foxmq.d/admin-token 127.0.0.1:P4"
)

// Messages from before strict-text, and a client id, must not cut off libmosquitto.
func TestUnsafeTextCanBeFoundAndDeleted(t *testing.T) {
	const (
		node = admin + " --admin-token-file foxmq.d/admin-token"
		sub  = "mosquitto_sub -h 127.0.0.1 -p P1 -V 5 -v -C 1 -W 60 -i z "
	)
	s := newTestbed(t)
	s.write("m.conf", openListener)
	s.run("foxmq import mosquitto m.conf", 0)
	s.run("rm foxmq.d/permissions.toml", 0) // or presence would need a rule
	stop := s.start("foxmq run --strict-text=false"+admin, func() bool {
		return s.command("foxmq pub -h 127.0.0.1 -p P1 --until 1h level x").Run() == nil
	})

	device := kit.Dial(t, s.fill("127.0.0.1:P1"), client.Options{ClientID: "barn\r"})
	note := mqtt.UserProperties(nil).Add("note", "two\nlines")
	kit.Must(t, device.Send(&mqtt.Publish{Topic: "m/a", Payload: []byte("x"), Retain: true, Forward: note}, nil))
	kit.Publish(t, device, "m/barn\r", "x", 1, true)
	kit.Publish(t, device, "m/tower", "online", 1, true)
	kit.Await(t, "the status names the topic", func() bool {
		out, _ := s.command(status).Output()
		return strings.Contains(string(out), `"m/barn\r" from client`)
	})
	stop()

	s.foxmq("")
	device = kit.Dial(t, s.fill("127.0.0.1:P1"), client.Options{ClientID: "barn\r"})
	s.run(sub+"-t m/# -D subscribe user-property foxmq-sender 1", 0, "m/tower online")
	s.run(sub+"-t $foxmq/presence/#", 0, "$foxmq/presence/z")
	for topic, payload := range map[string]string{
		"$foxmq/delay/1/m/\r": "x",
		"$foxmq/atomic":       `{"messages": [{"topic": "m/\r", "payload": "x"}]}`,
	} {
		err := device.Publish(kit.Context(t), topic, []byte(payload), 1, false)
		if err == nil || !strings.Contains(err.Error(), mqtt.TopicNameInvalid.String()) {
			t.Errorf("%q: %v", topic, err)
		}
	}

	list := func(args, want string) {
		if out, err := s.command("foxmq retained list " + args + node).Output(); string(out) != want {
			t.Fatalf("list %s: got %q and %v, want %q", args, out, err, want)
		}
	}
	list("--unsafe-text #", "m/a\n\"m/barn\\r\"\n")
	s.run("foxmq retained delete m/a"+node, 0)
	s.run(`foxmq retained delete "m/barn\r"`+node, 0)
	list("m/#", "m/tower\n")
}

func TestOurCommandsStillLearnOfDenials(t *testing.T) {
	s := newTestbed(t)
	s.write("acl", acl)
	s.write("m.conf", openListener+"\nacl_file acl")
	s.run("foxmq import mosquitto m.conf", 0)
	s.foxmq("")

	const args = " -h 127.0.0.1 -p P1 -t home/a"
	s.run("mosquitto_pub -V 311 -q 2 -m x"+args, 0)
	s.run("mosquitto_sub -V 5 -q 1 -d -E"+args, 0, "Subscribed (mid: 1): 1\n")

	s.run("foxmq pub -V 311 -m x"+args, 1, "may be lost or refused")
	for _, command := range []string{"foxmq pub -q 1 -m x", "foxmq sub", "foxmq sub -V 311"} {
		if out, err := s.command(command + args).CombinedOutput(); err == nil {
			t.Errorf("%s succeeds: %s", command, out)
		}
	}
}
