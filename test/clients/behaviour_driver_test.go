package clients

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// allLanguages are the names of the drivers.
var allLanguages = []string{"go", "python", "asyncio", "javascript"}

// packages are the clients of one version.
type packages struct {
	folder   string              // has those for Python and JavaScript
	commands map[string][]string // by language, what starts its driver
}

func loadPackages(t *testing.T, version string) packages {
	folder, err := filepath.Abs(root + "/clients")
	kit.Must(t, err)
	release := ""
	if version != today {
		release = version
		folder = cluster.ReleasedFiles(t, release, "clients") + "/clients"
	}

	commands := map[string][]string{
		"go":         {cluster.BuildProgram(t, "behaviour/driver", release)},
		"python":     {python, "behaviour/driver.py", "blocking"},
		"asyncio":    {python, "behaviour/driver.py", "asyncio"},
		"javascript": {"node", "behaviour/driver.js", folder + "/javascript"},
	}
	if version == "0.5.0" {
		delete(commands, "asyncio") // it came with the next release
	}
	return packages{folder, commands}
}

// driver is a process that makes calls in one language. It reads a request from each line of its
// input, and prints the result. An error is a result too: its words are its kind and its reason
// code, and the field "error" is its text.
type driver struct {
	language string
	cmd      *exec.Cmd
	requests *json.Encoder
	results  *json.Decoder
}

// request asks a driver to make a call on one of its handles, and to keep the handle that results.
type request struct {
	Handle string `json:"handle"`
	Call   string `json:"call"`
	Keep   string `json:"keep"`
	values
}

// start starts a driver, which is killed when the test ends.
func (p packages) start(t *testing.T, language string) *driver {
	command := p.commands[language]
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = environment("PYTHONPATH=" + os.Getenv("PYTHONPATH") + ":" + p.folder + "/python")
	cmd.Stderr = t.Output()

	in, err := cmd.StdinPipe()
	kit.Must(t, err)
	out, err := cmd.StdoutPipe()
	kit.Must(t, err)
	kit.Must(t, cmd.Start())

	d := &driver{language: language, cmd: cmd, requests: json.NewEncoder(in), results: json.NewDecoder(out)}
	t.Cleanup(func() {
		d.kill()
		_ = cmd.Wait() // reports the kill
	})
	return d
}

func (d *driver) do(r request) (result values) {
	watchdog := time.AfterFunc(2*kit.Patience, d.kill)
	defer watchdog.Stop()

	if err := cmp.Or(d.requests.Encode(r), d.results.Decode(&result)); err != nil {
		result = words("crashed")
		result.Fields = map[string][]byte{"error": []byte(err.Error())}
	}
	return result
}

func (d *driver) kill() {
	_ = d.cmd.Process.Kill() // it may have ended already
}
