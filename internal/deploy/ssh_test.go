//go:build linux

package deploy

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/util/hint"
)

// TestSSHExplainsWhyAHostDoesNotAnswer runs the remote command in a shell, with scripts for the programs.
func TestSSHExplainsWhyAHostDoesNotAnswer(t *testing.T) {
	if _, err := os.Stat("/usr/bin/foxmq"); err == nil {
		t.Skip("the remote command would run the installed foxmq")
	}
	const logsIn = `[ "$1" = -T ] && shift && while [ "$1" = -o ]; do shift 2; done && ` +
		`[ "$1 $2 $3 $4" = "-l ops -- 2001:db8::1" ] && printf 'a banner' && exec /bin/sh -c "$5"`
	const greets = `printf '\n` + greeting + version + `\n'`

	for _, c := range []struct{ ssh, id, sudo, foxmq, want string }{
		{logsIn, "echo 0", "exit 1", greets, ""},
		{logsIn, "echo 1000", `[ "$1" = -n ] && shift && exec "$@"`, greets, ""},
		{logsIn, "echo 1000", "echo 'sudo: a password is required' >&2", greets, "without a password"},
		{logsIn, "echo 0", "", "", "install the .deb"},
		{logsIn, "echo 0", "", `echo 'foxmq: error: unknown command' >&2; exit 2`, "too old"},
		{logsIn, "echo 0", "", `printf '\n` + greeting + `2\n'`, "same release"},
		{"echo 'Host key verification failed.' >&2; exit 255", "", "", "", "Host key verification"},
	} {
		bin := t.TempDir()
		t.Setenv("PATH", bin)
		scripts := map[string]string{"ssh": c.ssh, "id": c.id, "sudo": c.sudo, "foxmq": c.foxmq}
		for name, script := range scripts {
			if script != "" {
				os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700)
			}
		}
		os.Symlink("/bin/sh", filepath.Join(bin, "sh"))

		stream, err := SSH("ops")(t.Context(), "2001:db8::1")
		if err != nil {
			t.Fatal(err)
		}
		conn, err := greet(t.Context(), stream)
		if err == nil {
			conn.close()
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error()+hint.Of(err), c.want) {
			t.Errorf("%+v: got %v; %s", c, err, hint.Of(err))
		}
	}
}

// TestSSHOverrulesOptionsForOtherUses lets OpenSSH print the options that it would connect with.
func TestSSHOverrulesOptionsForOtherUses(t *testing.T) {
	openSSH, err := exec.LookPath("ssh")
	if err != nil || testing.Short() {
		t.Skip("needs OpenSSH's client")
	}

	bin := t.TempDir()
	t.Setenv("PATH", bin)
	os.WriteFile(filepath.Join(bin, "ssh"), []byte("#!/bin/sh\nexec "+openSSH+` -G -F "$0.conf" "$@"`), 0o700)
	os.WriteFile(filepath.Join(bin, "ssh.conf"), []byte(`IgnoreUnknown OfAnotherSystem
OfAnotherSystem yes
Port 2222
RemoteCommand tmux attach
RequestTTY force
LocalForward 9883 localhost:9883
SessionType none
StdinNull yes
ForkAfterAuthentication yes
`), 0o600)

	stream, err := SSH("")(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	options, err := io.ReadAll(stream)
	if !strings.Contains(string(options), "port 2222") {
		t.Fatalf("%v: %s", err, options)
	}
	for _, harmful := range []string{
		"tmux", "requesttty force", "\nlocalforward", "sessiontype none", "stdinnull yes",
		"forkafterauthentication yes",
	} {
		if strings.Contains(string(options), harmful) {
			t.Errorf("ssh keeps %q", harmful)
		}
	}
}
