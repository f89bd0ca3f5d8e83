package deploy

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/util/hint"
)

// UpgradeCommand is the command of foxmq that serves an upgrade. Its arguments are the kind of the
// release, and the directory into which the bootstrap script has put it.
//
// It is the new program that runs it, since the installed one may be too old, or broken. So later
// releases must keep serving it.
const UpgradeCommand = "upgrade-host"

// The exit codes of the bootstrap script.
const (
	exitNoDirectory = 90 + iota
	exitNotReceived
	exitNotUnpacked
)

// workPlaces are where a host may keep a release during a run. Only root can write there. The second
// is for hosts that forbid programs in /var, as many do in /run and /tmp.
const workPlaces = "/var/lib /usr/lib"

// bootstrapScript receives a release on its input, takes out the program, and runs that. Its arguments
// are the release's kind, size and digest, and the places. Each run locks its directory, and removes
// those that killed runs have left. A directory is empty until it is locked.
//
// To mean the same in all login shells, it becomes one line, and has no ', ! or \.
var bootstrapScript = strings.Join(strings.Fields(fmt.Sprintf(`
	kind=$1 size=$2 digest=$3 dir=; shift 3;
	export PATH="$PATH:/usr/sbin:/sbin"; umask 022;
	trap "exit 1" HUP INT PIPE TERM;
	tidy() { rm -rf "$dir"; }; trap tidy EXIT;

	for place; do
		for left in "$place"/foxmq-upgrade.*; do [ -e "$left/foxmq" ] && flock -n "$left" rm -rf "$left"; done;
		dir=$(mktemp -d "$place/foxmq-upgrade.XXXXXX") || continue;
		exec 9<"$dir"; flock 9;
		touch "$dir/foxmq" && chmod 755 "$dir" "$dir/foxmq" && [ -x "$dir/foxmq" ] && break;
		tidy; dir=;
	done;
	[ -n "$dir" ] && cd "$dir" || exit %d;

	file=foxmq.$kind; [ "$kind" = program ] && file=foxmq;
	head -c "$size" >"$file" && [ "$(sha256sum <"$file" | cut -c 1-64)" = "$digest" ] || exit %d;

	case $kind in
	deb) dpkg-deb --fsys-tarfile "$file" | tar -xOf - ./usr/bin/foxmq >foxmq ;;
	rpm) rpm2archive - <"$file" | tar -xzOf - ./usr/bin/foxmq >foxmq ||
		rpm2cpio "$file" | cpio -i --quiet --to-stdout "*usr/bin/foxmq" >foxmq ;;
	esac && [ -s foxmq ] || exit %d;

	cd /; "$dir/foxmq" %s "$kind" "$dir"
`, exitNoDirectory, exitNotReceived, exitNotUnpacked, UpgradeCommand)), " ")

// asRoot runs the script in $0 with the other arguments.
const asRoot = `[ "$(id -u)" = 0 ] && exec sh -c "$0" sh "$@"; exec sudo -n sh -c "$0" sh "$@"`

// SSH returns the Dial that sends the release to a host, and starts its program there.
func (r *Release) SSH(user string) Dial { return r.dial(user, workPlaces) }

func (r *Release) dial(user, places string) Dial {
	command := fmt.Sprintf("sh -c '%s' '%s' %s %d %x %s",
		asRoot, bootstrapScript, r.kind, len(r.data), sha256.Sum256(r.data), places)

	return func(ctx context.Context, host string) (io.ReadWriteCloser, error) {
		explain := func(code int, said string) error { return r.explainExit(host, code, said) }
		stream, err := runSSH(ctx, user, host, command, explain)
		if err != nil {
			return nil, err
		}
		if err := r.upload(stream); err != nil {
			return nil, err
		}
		return stream, nil
	}
}

// upload may take any time while it makes progress. It closes the stream if it stalls.
func (r *Release) upload(stream io.WriteCloser) error {
	stalled := time.AfterFunc(greetingTimeout, func() { _ = stream.Close() })
	defer stalled.Stop()

	for part := range slices.Chunk(r.data, 32<<10) {
		_, err := stream.Write(part)
		if !stalled.Reset(greetingTimeout) {
			return hint.With(fmt.Errorf("the upload has stalled for %v", greetingTimeout),
				"check that ssh reaches it")
		}
		if err != nil {
			break // reading tells why the connection has ended
		}
	}
	return nil
}

// sudoRefuses looks only at the last line, since sudo may also warn and go on.
var sudoRefuses = regexp.MustCompile(`(sudo|not allowed to execute).*$`)

// explainExit says why the bootstrap script has ended.
func (r *Release) explainExit(host string, code int, said string) error {
	last := harmless(strings.Join(lastLines(said, 2), "; "))
	because := func(what string) error { return errors.New(strings.TrimSuffix(what+": "+last, ": ")) }

	switch {
	case code == sshFailed:
		return explainExit(host, code, said)
	case code == exitNoDirectory:
		return hint.With(because("it has no place from which to run the new program"),
			"one of %s must be writable, and not mounted with noexec", workPlaces)
	case code == exitNotReceived:
		return hint.With(because("the file has not arrived whole"),
			"make room in /var/lib there, and let no login script read its input")
	case code == exitNotUnpacked:
		return hint.With(because(fmt.Sprintf("it cannot take /usr/bin/foxmq out of the .%s", r.kind)),
			"name a complete package of FoxMQ, of the kind that this host uses")
	case strings.Contains(said, "unknown command"):
		return hint.With(errors.New("the new program is older than 0.7.0"), "install that release by hand")
	case sudoRefuses.MatchString(said):
		return hint.With(because("an upgrade needs root"),
			"add --user root, or let sudo run any command without a password")
	}
	return hint.With(because(fmt.Sprintf("the new program has ended there with code %d", code)),
		"name a complete file of FoxMQ for this host's architecture")
}

func lastLines(text string, count int) []string {
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	return lines[max(0, len(lines)-count):]
}
