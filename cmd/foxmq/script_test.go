package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

// The scripts in testdata show what a person types and sees, each in an empty directory. A line
// that begins with $ is a command, and one that begins with ## a comment. Behind a command stand
// its output, its error output with "! ", and its exit code if it is not 0. Besides foxmq there
// are: ls DIR, cat FILE, write FILE TEXT, env NAME=VALUE, and stdin TEXT, which is for the next
// command. node NAME FILE starts a node whose status is that file; @NAME stands for its address.
// bans NAME [TOKEN] starts one that keeps a list of bans, server NAME [hold] a real one in this
// process, which may hold its machine level, broker NAME one for MQTT clients without a password,
// and tls NAME a server that speaks TLS and nothing else. take NAME listens on a free port, and
// port NAME only finds one for UDP. data DIR makes a data directory, flip FILE TEXT damages the
// first such text in a file, remove FILE removes one, protect DIR lets nobody write there, and pair
// FILE KEYFILE makes a certificate that ends in a week.
//
// start NAME ARGS runs foxmq run in a process of its own: @NAME is its admin listener, and
// @mqtt-NAME for clients. log NAME TEXT waits for a line with the text in its log, and shows that
// without the time. ready NAME waits until it is ready, and stop NAME kills it.
//
// `go test -run TestScripts -update` writes what happens into them.

func TestScripts(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the scripts show the paths, file modes and error texts of Unix")
	}
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("scripts %v, %v", paths, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) { runScript(t, path) })
	}
}

func runScript(t *testing.T, path string) {
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	path, err = filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	var got strings.Builder
	shell := scriptShell{t: t, nodes: map[string]string{}, running: map[string]*daemonProcess{}}
	for line := range strings.Lines(string(want)) {
		switch {
		case strings.HasPrefix(line, "$ "):
			got.WriteString(line)
			got.WriteString(shell.mask(shell.do(shell.words(line[2:]))))
		case strings.HasPrefix(line, "## "):
			if got.Len() > 0 {
				got.WriteByte('\n')
			}
			got.WriteString(line)
		}
	}
	if *update {
		if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got.String() != string(want) {
		t.Errorf("%s shows\n%s\nwant\n%s", path, got.String(), want)
	}
}

// words splits a line at spaces that are not in single quotes; in quotes there may be \n and the
// like, as in Go.
func (s *scriptShell) words(line string) []string {
	s.t.Helper()
	for name, addr := range s.nodes {
		line = strings.ReplaceAll(line, "@"+name, addr)
	}
	var all []string
	for i, part := range strings.Split(strings.TrimSpace(line), "'") {
		if i%2 == 0 {
			all = append(all, strings.Fields(part)...)
		} else {
			text, err := strconv.Unquote(`"` + strings.ReplaceAll(part, `"`, `\"`) + `"`)
			s.check(err)
			all = append(all, text)
		}
	}
	return all
}

// random is what differs from run to run.
var random = []struct {
	is *regexp.Regexp
	as string
}{
	{regexp.MustCompile(`\$argon2id\$v=19\$m=19456,t=2,p=1\$[A-Za-z0-9+/]{22}\$[A-Za-z0-9+/]{43}`), "<hash>"},
	{regexp.MustCompile(`\$argon2id\$v=19\$m=8,t=1,p=1\$[A-Za-z0-9+/]{38}\$[A-Za-z0-9+/]{43}`), "<quick hash>"},
	{regexp.MustCompile(`(?m)\b[A-Z2-7]{26}$`), "<secret>"},
	{regexp.MustCompile(`M[A-Za-z0-9+/]{63}\n([A-Za-z0-9+/]{64}\n)*[A-Za-z0-9+/]+={0,2}\n`), "<key>\n"},
	{regexp.MustCompile(`foxmq \d+\.\d+\.\d+\S* \S+ \S+`), "foxmq <version> <system> <go>"},
	{regexp.MustCompile(`\S+ \(process \d+\)|the program that uses it`), "<program> (process <number>)"},
	{regexp.MustCompile(`\d+ records, index \d+, of \S+`), "<backup>"},
	{regexp.MustCompile(`expires [\d-]+`), "expires <date>"},
	{regexp.MustCompile(`supports levels up to \d+`), "supports levels up to <level>"},
	{regexp.MustCompile(`=[0-9a-f]{16}([0-9a-f]{48})?\b`), "=<hash>"},
}

// historyPath matches the absolute path of a history file.
var historyPath = regexp.MustCompile(` /\S+/(\w+)/history_[0-9a-f]{16}\.toml`)

func (s *scriptShell) mask(out string) string {
	if dir, err := os.Getwd(); err == nil {
		out = strings.ReplaceAll(out, "rm -r "+dir, "rm -r <here>")
		out = historyPath.ReplaceAllString(out, " <here>/$1/history_<key>.toml")
	}
	for name, addr := range s.nodes {
		out = strings.ReplaceAll(out, addr, "@"+name)
	}
	for _, r := range random {
		out = r.is.ReplaceAllLiteralString(out, r.as)
	}
	return out
}

// scriptShell runs the commands of a script.
type scriptShell struct {
	t       *testing.T
	stdin   string
	nodes   map[string]string // addresses by name
	running map[string]*daemonProcess
}

func (s *scriptShell) do(command []string) string {
	var out, errs bytes.Buffer
	code := 0
	switch args := command[1:]; command[0] {
	case "foxmq":
		asOwner(func() { code = run(s.t.Context(), patient(args), stdio{strings.NewReader(s.stdin), &out, &errs}) })
		s.stdin = ""
	case "ls":
		entries, err := os.ReadDir(args[0])
		s.check(err)
		for _, e := range entries {
			info, err := e.Info()
			s.check(err)
			mode := info.Mode()
			if e.IsDir() {
				mode |= 0o055 // which a strict umask takes away
			}
			fmt.Fprintln(&out, mode, e.Name())
		}
	case "cat":
		data, err := os.ReadFile(args[0])
		s.check(err)
		out.Write(data)
	case "write":
		s.check(os.MkdirAll(filepath.Dir(args[0]), 0o755))
		s.check(os.WriteFile(args[0], []byte(args[1]), 0o600))
	case "env":
		name, value, _ := strings.Cut(args[0], "=")
		s.t.Setenv(name, value)
	case "stdin":
		s.stdin = args[0]
	case "node":
		s.nodes[args[0]] = s.node(args[1])
	case "bans":
		s.nodes[args[0]] = s.banList(args[1:]...)
	case "server":
		s.nodes[args[0]] = s.server(len(args) > 1)
	case "broker":
		s.nodes[args[0]] = singlenode.Start(s.t).Addr
	case "tls":
		server := httptest.NewTLSServer(http.NotFoundHandler())
		s.t.Cleanup(server.Close)
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.nodes[args[0]] = server.Listener.Addr().String()
	case "take":
		l, err := net.Listen("tcp", "127.0.0.1:0")
		s.check(err)
		s.t.Cleanup(func() { l.Close() })
		s.nodes[args[0]] = l.Addr().String()
	case "port":
		s.nodes[args[0]] = kit.FreeAddr(s.t, "udp")
	case "start":
		d := startDaemon(s.t, append([]string{"--log", "compact"}, args[1:]...)...)
		s.running[args[0]], s.nodes[args[0]], s.nodes["mqtt-"+args[0]] = d, d.admin, d.mqtt
	case "log":
		_, line, _ := strings.Cut(s.running[args[0]].waitLine(args[1]), " ")
		fmt.Fprintln(&out, strings.TrimSpace(line))
	case "ready":
		s.running[args[0]].waitReady()
	case "stop":
		s.running[args[0]].kill()
	case "pair":
		s.check(writePair(args[0], args[1]))
	case "data":
		s.check(fillStore(args[0]))
	case "protect":
		s.check(os.Chmod(args[0], 0o555))
		s.t.Cleanup(func() { _ = os.Chmod(args[0], 0o755) })
	case "remove":
		s.check(os.Remove(args[0]))
	case "flip":
		data, err := os.ReadFile(args[0])
		s.check(err)
		before, after, found := bytes.Cut(data, []byte(args[1]))
		if !found {
			s.t.Fatalf("%s is not in %s", args[1], args[0])
		}
		s.check(os.WriteFile(args[0], slices.Concat(before, bytes.ToUpper([]byte(args[1])), after), 0o600))
	default:
		s.t.Fatalf("%s is no command", command[0])
	}
	for line := range strings.Lines(errs.String()) {
		out.WriteString("! " + line)
	}
	if code != 0 {
		fmt.Fprintf(&out, "[exit %d]\n", code)
	}
	return out.String()
}

// node starts a node whose status is a file, and returns its address.
func (s *scriptShell) node(file string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/problems" {
			http.ServeFile(w, r, file+".problems")
			return
		}
		if r.URL.Path != "/status" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		http.ServeFile(w, r, file)
	}))
	s.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// server starts a node that is alone, and returns the address of its admin listener.
func (s *scriptShell) server(hold bool) string {
	node, err := foxmq.New(foxmq.Options{MQTTAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", HoldLevel: hold})
	s.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- node.Run(ctx) }()
	s.t.Cleanup(func() {
		cancel()
		s.check(<-done)
	})
	s.check(node.Ready(s.t.Context()))
	return node.Addr("admin").String()
}

type textRecord string

func (r textRecord) Append(dst []byte) []byte { return append(dst, r...) }
func (r textRecord) Size() int                { return len(r) }

// fillStore makes a data directory with a checkpoint of two records between two segments of three.
func fillStore(dir string) (err error) {
	s, err := store.Open(store.Config{Dir: dir})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.Append([]store.Record{textRecord("first"), textRecord("second"), textRecord("third")},
		true); err != nil {
		return err
	}
	segment, err := s.Rotate()
	if err != nil {
		return err
	}
	err = s.Commit(store.Checkpoint{
		Segment: segment,
		Base:    []byte("a base"),
		Changes: map[string][]byte{"a key": []byte("a value"), "b": []byte("another")},
	})
	return errors.Join(err,
		s.Append([]store.Record{textRecord("fourth"), textRecord("fifth"), textRecord("sixth")}, true))
}

func (s *scriptShell) check(err error) {
	if err != nil {
		s.t.Fatal(err)
	}
}
