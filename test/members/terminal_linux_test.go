package members

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// onTerminal runs foxmq members on a terminal at which somebody types a text, and returns what the
// screen shows.
func onTerminal(t *testing.T, c *cluster.Cluster, typed string, args ...string) (string, error) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil || unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0) != nil {
		t.Fatal("cannot unlock the terminal: ", err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(kit.Context(t), cluster.Binary(t), append([]string{"members"}, args...)...)
	cmd.Args = append(cmd.Args, "-O", t.TempDir())
	for _, i := range c.Present() {
		cmd.Args = append(cmd.Args, "--admin", c.Nodes[i].Admin)
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	err = cmd.Start()
	if terminal.Close(); err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(keyboard, typed)
	screen, _ := io.ReadAll(keyboard) // which ends with an error when the command has ended
	return string(screen), cmd.Wait()
}

func TestTerminalIsAskedBeforeAKeyIsErased(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 3, Spares: 3})
	const question = "This erases the private key of member 2"
	if out, err := onTerminal(t, c, "\n", "remove", "2"); err == nil || !strings.Contains(out, question) {
		t.Fatalf("no answer: %v\n%s", err, out)
	}
	if out, _ := c.Members(c.Present()); !strings.HasPrefix(out, "list 1:") || strings.Contains(out, "list 2") {
		t.Fatalf("a change without consent:\n%s", out)
	}

	// A script that is started from a terminal gets to start its newcomers, too.
	_, addrs := c.Spares(3)
	out, err := onTerminal(t, c, "", append([]string{"add"}, addrs...)...)
	if err != nil || !strings.Contains(out, "to start and catch up") {
		t.Fatalf("newcomers: %v\n%s", err, out)
	}

	if out, err := onTerminal(t, c, "y\n", "remove", "2"); err != nil ||
		!strings.Contains(out, "waiting for") || !strings.Contains(out, "is in force") {
		t.Fatalf("yes: %v\n%s", err, out)
	}
	c.AwaitRemoved(2)
	if out, err := onTerminal(t, c, "", "remove", "1", "--yes"); err != nil ||
		strings.Contains(out, "erases the private key") {
		t.Fatalf("--yes: %v\n%s", err, out)
	}
}
