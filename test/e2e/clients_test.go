package e2e

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestCommandsGoOnAtAnotherNode kills the node that foxmq pub and foxmq sub use: every message at
// QoS 2 is printed once, in order, and both commands tell what has happened.
func TestCommandsGoOnAtAnotherNode(t *testing.T) {
	c := cluster.Start(t, 4)
	ctx, cancel := context.WithTimeout(context.Background(), 2*kit.Patience)
	defer cancel()
	const count = 1000
	servers := c.Nodes[0].MQTT + "," + c.Nodes[1].MQTT
	command := func(args ...string) (*exec.Cmd, *bytes.Buffer) {
		cmd := exec.CommandContext(ctx, cluster.Binary(t), append(args, "-q", "2", "--server", servers)...)
		var said bytes.Buffer
		cmd.Stderr = &said
		return cmd, &said
	}
	kit.Publish(t, kit.Dial(t, c.Nodes[2].MQTT, client.Options{ClientID: "ready"}), "go/ready", "ready", 1, true)
	sub, subSaid := command("sub", "go/#", "-C", fmt.Sprint(count+1))
	out, err := sub.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := sub.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	if !lines.Scan() || lines.Text() != "ready" {
		t.Fatalf("first line: %q", lines.Text())
	}
	pub, pubSaid := command("pub", "go/on", "-l")
	in, err := pub.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := pub.Start(); err != nil {
		t.Fatal(err)
	}
	killed := make(chan struct{})
	go func() {
		defer in.Close()
		for i := range count {
			if i == count/2 {
				<-killed
			}
			fmt.Fprintln(in, i)
		}
	}()
	for i := range count {
		if !lines.Scan() || lines.Text() != fmt.Sprint(i) {
			t.Fatalf("line %d is %q (%v)\n%s%s", i, lines.Text(), lines.Err(), subSaid, pubSaid)
		}
		if i == count/10 {
			c.Nodes[0].End(os.Kill)
			close(killed)
		}
	}
	for cmd, said := range map[*exec.Cmd]*bytes.Buffer{sub: subSaid, pub: pubSaid} {
		err := cmd.Wait()
		if err != nil || !bytes.Contains(said.Bytes(), []byte("connecting to mqtt://"+c.Nodes[1].MQTT)) {
			t.Errorf("%s: %v\n%s", cmd.Args[1], err, said)
		}
	}
}
