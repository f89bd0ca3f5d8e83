package migrate

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

func TestWaitingCopyIsInterrupted(t *testing.T) {
	for side, args := range map[string]string{
		"source": "127.0.0.1:P2 --server 127.0.0.1:P1", "target": "127.0.0.1:P1 --server 127.0.0.1:P2",
	} {
		t.Run(side, func(t *testing.T) {
			s := newTestbed(t)
			s.mosquitto("m.conf", "listener P1 127.0.0.1\nallow_anonymous true", "P1")
			s.run("mosquitto_pub -h 127.0.0.1 -p P1 -r -q 1 -t a -m x", 0)
			silent, err := net.Listen("tcp", s.fill("127.0.0.1:P2"))
			kit.Must(t, err)
			defer silent.Close()
			silent.(*net.TCPListener).SetDeadline(time.Now().Add(kit.Patience))
			cmd := s.command("foxmq import retained --wait 10ms " + args)
			stderr, err := cmd.StderrPipe()
			kit.Must(t, err)
			kit.Must(t, cmd.Start())
			conn, err := silent.Accept()
			kit.Must(t, err)
			defer conn.Close()
			if side == "target" {
				if line, _ := bufio.NewReader(stderr).ReadString('\n'); !strings.Contains(line, "waiting for FoxMQ") {
					t.Errorf("while it waits, the command says %q", line)
				}
			}
			kit.Must(t, cmd.Process.Signal(os.Interrupt))
			said, _ := io.ReadAll(stderr)
			if cmd.Wait() == nil || string(said) != "foxmq: error: interrupt signal received\n" {
				t.Errorf("%v: %s", cmd.ProcessState, said)
			}
		})
	}
}

func TestRetainedAreCopied(t *testing.T) {
	s := newTestbed(t)
	s.credentials()
	s.mosquitto("m.conf", "listener P1 127.0.0.1\npassword_file passwd", "P1")
	s.foxmq(" --allow-anonymous-login --max-packet-size 2KiB -L 127.0.0.1:P2")
	kit.Await(t, "machine level 7", func() bool {
		return s.command("foxmq pub -h 127.0.0.1 -p P2 -r -q 1 -t many/7 -m new --if absent").Run() == nil
	})
	old := kit.Dial(t, s.fill("127.0.0.1:P1"), client.Options{Username: "ann", Password: "secret"})
	for i := range 1500 { // more than Mosquitto queues for a client
		kit.Must(t,
			old.Send(&mqtt.Publish{Topic: fmt.Sprint("many/", i), Payload: []byte("old"), QoS: 1, Retain: true}, nil))
	}
	kit.Publish(t, old, "large", strings.Repeat("x", 3000), 1, true)
	s.run(`mosquitto_pub -h 127.0.0.1 -p P1 -u ann -P secret -V 5 -r -q 2 -t rich -m hello
		-D publish content-type text/plain
		-D publish user-property unit K -D publish user-property foxmq-delay 1h
		-D publish message-expiry-interval 98999`, 0)

	const command, login = "foxmq import retained 127.0.0.1:P1 --server 127.0.0.1:P2 --wait 100ms",
		" --from-username ann --from-password secret"
	stranger := s.command(command)
	stranger.Env = []string{"FOXMQ_USERNAME=ann", "FOXMQ_PASSWORD=secret"}
	if out, _ := stranger.CombinedOutput(); !strings.Contains(string(out), s.fill("P1: connect: refused")) {
		t.Errorf("the other broker must not get the login for FoxMQ: %s", out)
	}
	small := s.command(command + login)
	small.Env = []string{"GOMEMLIMIT=256KiB"}
	if out, _ := small.CombinedOutput(); !strings.Contains(string(out), "copy them in parts") {
		t.Errorf("with little memory, the command says: %s", out)
	}
	s.run(command+login, 1, "copied 1500 of 1502", "1 topics already", "warning: large:", "publish and subscribe")
	s.run("mosquitto_sub -h 127.0.0.1 -p P2 -V 5 -q 2 -t rich -C 1 -W 60 -F %p,%q,%C,%E,%P",
		0, "hello,1,text/plain,98", "unit:K")
	kit.ExpectRetained(t, s.fill("127.0.0.1:P2"), "many/7", "new")
	kit.ExpectRetained(t, s.fill("127.0.0.1:P2"), "many/1499", "old")
	s.run(command+login+" many/# --from-protocol-version 311", 0, "copied 0 of 1500")

	go func() { // until the test ends
		for i := 0; old.Publish(t.Context(), fmt.Sprint("growing/", i), []byte("x"), 1, true) == nil; i++ {
			time.Sleep(10 * time.Millisecond)
		}
	}()
	kit.Await(t, "a report that the readings differ", func() bool {
		out, err := s.command(command + login + " growing/#").CombinedOutput()
		return err != nil && strings.Contains(string(out), "may be missing")
	})
}
