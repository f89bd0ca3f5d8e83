package agreement_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// bystanderVariable makes the test program a bystander of the node at that address.
const bystanderVariable = "BYSTANDER_OF"

// bystander is a client that uses none of the features. It has its own process, or it would wait
// for the test's other clients as well as for the node.
type bystander struct {
	t   *testing.T
	in  io.Writer
	out *bufio.Reader
}

func newBystander(t *testing.T, addr string) bystander {
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), bystanderVariable+"="+addr), os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	kit.Must(t, errors.Join(inErr, outErr, cmd.Start()))
	t.Cleanup(func() { cmd.Wait() })
	b := bystander{t, in, bufio.NewReader(out)}
	b.waits() // returns when it is connected
	return b
}

// waits returns how long the acknowledgements have taken since the last call.
func (b bystander) waits() string {
	b.t.Helper()
	fmt.Fprintln(b.in)
	line, err := b.out.ReadString('\n')
	if err != nil {
		b.t.Fatalf("the bystander has failed: %v", err)
	}
	return line
}

// during runs the jobs together, and logs the bystander's waits meanwhile.
func (b bystander) during(what string, jobs ...func() error) {
	b.t.Helper()
	b.waits()
	began := time.Now()
	var running errgroup.Group
	for _, job := range jobs {
		running.Go(job)
	}
	if err := running.Wait(); err != nil {
		b.t.Fatalf("%s: %v", what, err)
	}
	b.t.Logf("%s took %v; waits: %s", what, time.Since(began), b.waits())
}

// standBy publishes until the connection fails, and answers each line of its input with its
// latest waits.
func standBy(addr string) error {
	p, _, err := kit.Enter(addr, &mqtt.Connect{Version: mqtt.V5, CleanStart: true})
	if err != nil {
		return err
	}
	asked := make(chan struct{})
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			asked <- struct{}{}
		}
	}()
	var waits []time.Duration
	for {
		start := time.Now()
		if err = p.Send(&mqtt.Publish{Topic: "other", QoS: 1, PacketID: 1}); err != nil {
			return err
		}
		if answer, err := p.Next(); kit.Describe(answer) != "PUBACK" {
			return errors.Join(err, fmt.Errorf("the bystander gets %+v", answer))
		}
		waits = append(waits, time.Since(start))
		select {
		case <-asked:
			slices.Sort(waits)
			fmt.Printf("median %v, 99%% %v, longest %v\n",
				waits[len(waits)/2], waits[len(waits)*99/100], slices.Max(waits))
			waits = nil
		case <-time.After(5 * time.Millisecond):
		}
	}
}
