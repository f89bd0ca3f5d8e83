package bridge

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestLightBuildLeavesOutTheClients(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	t.Parallel()
	const source = "./testdata/embedded"
	goTool := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	full, light := goTool("list", "-deps", source), goTool("list", "-deps", "-tags=foxmq_light", source)
	for _, module := range []string{"twmb/franz-go", "redis/go-redis", "jackc/pgx", "go-sql-driver/mysql"} {
		if inFull, inLight := strings.Contains(full, module), strings.Contains(light, module); !inFull || inLight {
			t.Errorf("%s is in the full build: %t, in the light one: %t", module, inFull, inLight)
		}
	}
	program := filepath.Join(t.TempDir(), "embedded.exe")
	goTool("build", "-tags=foxmq_light", "-o", program, source)

	const (
		tag    = ` client; build it without the tag foxmq_light`
		unfit  = `cannot take the bridge.*no `
		bridge = "[[bridge]]\nname = 'b'\nout = [{ filter = '#', to = 'all' }]\n"
	)
	// A bridge is valid on a light node exactly if it is on the others, since every node enforces
	// its limit.
	for _, c := range []struct {
		file, text, want string
		valid            bool
	}{
		{"foxmq.toml", "[[source]]\ntype = 'redis'", `foxmq.toml:2: .*no Redis` + tag, false},
		{"foxmq.toml", "[[source]]\ntype = 'postgresql'", `no PostgreSQL` + tag, false},
		{"foxmq.toml", "[[source]]\ntype = 'mysql'", `no MySQL` + tag, false},
		{"foxmq.toml", "[[source]]\ntype = 'mariadb'", `no MySQL` + tag, false},
		{"foxmq.toml", "[[source]]\ntype = 'http'\nurl = 'http://localhost'", ``, true},
		{"bridges.toml", bridge + "kafka.brokers = ['localhost']", unfit + `Kafka` + tag, true},
		{"bridges.toml", bridge + "redis.server = 'localhost'", unfit + `Redis` + tag, true},
		{
			"bridges.toml",
			"[[bridge]]\nname = 'b'\nout = [{ filter = '#' }]\n" +
				"sql = { type = 'mysql', server = 'localhost', database = 'd', username = 'u' }",
			unfit + `SQL` + tag,
			true,
		},
		{
			"bridges.toml",
			bridge + "kafka = { brokers = ['localhost'], compression = 'zip' }",
			`compression: want`,
			false,
		},
		{"bridges.toml", bridge + "webhook.url = 'http://localhost'", ``, true},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, c.file), []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.CommandContext(t.Context(), program, dir).CombinedOutput()
		if (err == nil) != c.valid || !regexp.MustCompile(c.want).Match(out) ||
			c.want == "" && strings.Contains(string(out), tag) {
			t.Errorf("%s\nerror %v, want valid: %t and %q in:\n%s", c.text, err, c.valid, c.want, out)
		}
	}
}
