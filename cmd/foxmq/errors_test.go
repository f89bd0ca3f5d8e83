package main

import (
	"os"
	"testing"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/test/kit"
)

func TestUsageErrorsNameOneCause(t *testing.T) {
	t.Chdir(t.TempDir())
	unused := kit.FreeAddr(t, "tcp")
	t.Setenv("FOXMQ_ADMIN_ADDR", unused)
	server := " --server mqtt://" + unused

	for _, test := range []struct{ line, want string }{
		{"bench --rounds 0", "--rounds 0: want"},
		{"bench --duration 0", "--duration 0s: want"},
		{"bench --warmup 0", "--warmup 0s: want"},
		{"bench --idle -1s", "--idle -1s: want"},
		{"bridge refused delete hook 1 --all", "either an ID or --all"},
		{"claim lock" + server, "want a command after --"},
		{"claim" + server + " -- true", "want one name before --"},
		{"pub a b --order -q 0" + server, "--order needs -q 1 or 2"},
		{"pub a b --order -q 1 -V mqttv311" + server, "--order needs MQTT 5,"},
		{"pub a hello world" + server, "too many arguments"},
		{"reply a hello world" + server, "too many arguments"},
		{"reply a hello --command cat" + server, "either TEXT or --command"},
		{"retained delete r/#/a", "want a topic filter"},
		{"retained delete r --older-than=", "--older-than: want a time from 1s"},
		{"user add --names-file=", "--names-file: want a file"},
		{"user permit --cluster alice publish", "want a topic after publish"},
	} {
		expectTyped(t, test.line, exit.Usage, test.want)
	}
}

func TestRecoverTellsMissingDataFromAMissingKey(t *testing.T) {
	t.Chdir(t.TempDir())
	const line = "members recover --dry-run --data-dir data"
	expectTyped(t, line, exit.Failed, "there are no data in data")

	kit.Must(t, os.Mkdir("data", 0o700))
	expectTyped(t, line, exit.Failed, "found no key")
}
