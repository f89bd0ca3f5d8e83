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

	// openPage, if set, opens the page that takes the place of the driver for JavaScript.
	openPage func(t *testing.T) *tab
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
		"javascript": {"node", "behaviour/driver_node.js", folder + "/javascript"},
	}
	if version == "0.5.0" {
		delete(commands, "asyncio") // it came with the next release
	}
	return packages{folder: folder, commands: commands}
}

// driver is a process or a page that makes calls in one language. A process reads a request from each
// line of its input, and prints the result. An error is a result too: its words are its kind and its
// reason code, and the field "error" is its text.
type driver struct {
	language string
	exchange func(r request, result *values) error
	kill     func()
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
	if language == "javascript" && p.openPage != nil {
		return pageDriver(p.openPage(t))
	}

	command := p.commands[language]
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = environment("PYTHONPATH=" + os.Getenv("PYTHONPATH") + ":" + p.folder + "/python")
	cmd.Stderr = t.Output()

	in, err := cmd.StdinPipe()
	kit.Must(t, err)
	out, err := cmd.StdoutPipe()
	kit.Must(t, err)
	kit.Must(t, cmd.Start())

	requests, results := json.NewEncoder(in), json.NewDecoder(out)
	d := &driver{
		language: language,
		exchange: func(r request, result *values) error { return cmp.Or(requests.Encode(r), results.Decode(result)) },
		kill:     func() { _ = cmd.Process.Kill() }, // it may have ended already
	}
	t.Cleanup(func() {
		d.kill()
		_ = cmd.Wait() // reports the kill
	})
	return d
}

// pageDriver is killed by closing its tab.
func pageDriver(p *tab) *driver {
	exchange := func(r request, result *values) error {
		text, err := p.try("return answer(JSON.stringify(%s))", r)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(text), result)
	}
	return &driver{language: "javascript", exchange: exchange, kill: p.close}
}

func (d *driver) do(r request) (result values) {
	watchdog := time.AfterFunc(2*kit.Patience, d.kill)
	defer watchdog.Stop()

	if err := d.exchange(r, &result); err != nil {
		result = words("crashed")
		result.Fields = map[string][]byte{"error": []byte(err.Error())}
	}
	return result
}
