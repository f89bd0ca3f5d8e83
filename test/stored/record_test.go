package stored

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/level1"
)

// TestRecord makes the missing archives with the programs of the releases, if it is run
// with -record.
func TestRecord(t *testing.T) {
	if !level1.Recording() {
		t.Skip("-record is not set")
	}
	for _, r := range releases {
		kit.Must(t, os.MkdirAll(filepath.Join("testdata", r.folder), 0o755))
		if _, err := os.Stat(r.archive("site")); r.level9 && os.IsNotExist(err) {
			t.Run(r.number+"/site", func(t *testing.T) { recordSite(t, r) })
		}
		for name, members := range map[string]int{"alone": 1, "cluster": 4} {
			if _, err := os.Stat(r.archive(name)); os.IsNotExist(err) {
				t.Run(r.number+"/"+name, func(t *testing.T) {
					t.Parallel()
					record(t, r, name, members)
				})
			}
		}
	}
}

// record starts nodes of a release, runs the script, kills all nodes at once and packs what
// is left.
func record(t *testing.T, r release, name string, members int) {
	dir, addrs := filepath.Join(t.TempDir(), "foxmq.d"), []string{""}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if members > 1 {
		addrs = r.addrs()
	}
	s := newScript(t, r, cluster.Release(t, r.number), dir, addrs)
	if members > 1 {
		s.foxmq(append([]string{"address-book", "from-list", "--force", "--output-dir", dir}, addrs...)...)
	}
	s.startRelease()

	var followers []*cluster.Node
	if r.level8 && members > 1 {
		followers = append(followers, s.beginFollower())
	}

	s.begin()
	s.awaitCheckpoint()
	checkpoints := s.checkpoints()
	s.goOn()
	if r.level6 {
		if s.checkpoints() != checkpoints { // the machine was slow; at least the next part is to be in the log
			t.Log("the last checkpoint holds what goOn did")
			s.awaitCheckpoint()
			checkpoints = s.checkpoints()
		}
		s.goOnLevel6()
	}
	var version string
	if r.level7 {
		version = s.goOnLevel7()
	}
	if r.level8 {
		s.goOnLevel8()
	}
	if r.level9 {
		s.goOnLevel9()
	}
	if r.level10 {
		s.goOnLevel10()
	}
	if len(followers) > 0 {
		s.goOnFollower()
	}

	said := report{
		Bans:  string(get(t, s.nodes[0], "/v1/bans")),
		Pages: map[string]json.RawMessage{},
	}
	said.Version = version
	for _, path := range r.pages() {
		said.Pages[path] = s.request(0, http.MethodGet, path, nil)
	}
	if s.checkpoints() != checkpoints {
		t.Fatal("a checkpoint came too early; record again")
	}

	// Ticks move the stream on, so this comes last. If one slips in, TestCluster fails: record again.
	s.awaitOneStream(followers...)
	said.Stream = stream(s.nodes[0])
	cluster.Kill(slices.Concat(s.nodes, followers)...)
	if r.level6 {
		said.Receipt = s.recordBackupAndReceipts(addrs)
	}
	if members > 1 {
		dropOldLog(t, dir)
	}
	pack(t, r.archive(name), dir, said)
}

// startRelease starts new nodes, and waits until they are ready at the release's level.
func (s *script) startRelease() {
	var flags []string
	if s.level8 {
		flags = []string{"--limits", changedLimit}
	}
	if s.level10 {
		s.prepareLevel10()
	}
	s.start(flags...)
	s.waitReady()

	switch {
	case s.level10:
		s.awaitLevel(10)
	case s.level9:
		s.awaitLevel(9)
	case s.level8:
		s.awaitLevel(8)
	case s.level7:
		s.awaitLevel(7)
	case s.level6:
		s.awaitLevel(6)
	}
}

// recordBackupAndReceipts writes these files into the configuration directory, and returns what the
// receipts prove. The nodes run on a copy, because a backup takes a checkpoint, and the archive is
// to have a log behind its last one.
func (s *script) recordBackupAndReceipts(addrs []string) (proven []byte) {
	file := filepath.Join(s.t.TempDir(), "copy.tar.gz")
	pack(s.t, file, s.dir, report{})
	dir, _ := unpack(s.t, file)
	copied := newScript(s.t, s.release, s.program, dir, addrs)
	if err := os.WriteFile(filepath.Join(s.dir, payloadFile), bid(2).Payload, 0o600); err != nil {
		s.t.Fatal(err)
	}
	copied.start()
	defer cluster.Kill(copied.nodes...)
	copied.waitReady()
	n := copied.node(0)
	backup := []string{"backup", filepath.Join(s.dir, backupFile), "--admin-addr", n.Admin}
	if s.level7 {
		backup = append(backup, "--history")
	}
	s.foxmq(backup...)
	position := strings.Fields(
		string(s.foxmq("sub", "bid/2", "--from", "0", "--order", "-C", "1", "--server", n.MQTT)),
	)[0]
	s.foxmq("receipt", "get", position, "--server", n.MQTT, "-o", filepath.Join(s.dir, receiptFile))
	s.foxmq("receipt", "get", position, "--server", n.MQTT, "-o", filepath.Join(s.dir, detachedFile), "--detached")
	return s.verify(receiptFile)
}

// dropOldLog removes the log segments before the checkpoint, as nodes do when these grow large.
// Only lagging peers need them, and they would be most of the archive.
func dropOldLog(t *testing.T, dir string) {
	bases, err := filepath.Glob(filepath.Join(dir, "data", "*", "log", "*.base"))
	if err != nil {
		t.Fatal(err)
	}
	for _, base := range bases {
		segments, _ := filepath.Glob(filepath.Join(filepath.Dir(base), "*.log"))
		for _, segment := range segments {
			if segment < strings.TrimSuffix(base, ".base") {
				_ = os.Remove(segment)
			}
		}
	}
}

// checkpoints says when each node took its last one.
func (s *script) checkpoints() string {
	var all [][]byte
	for _, n := range s.nodes {
		metrics := get(s.t, n, "/metrics")
		_, rest, _ := bytes.Cut(metrics, []byte("\nfoxmq_store_checkpoint_timestamp_seconds "))
		line, _, _ := bytes.Cut(rest, []byte("\n"))
		all = append(all, line)
	}
	return string(bytes.Join(all, []byte(" ")))
}

// awaitCheckpoint has all nodes take a checkpoint at once: after some silence the next one that may
// be is due.
func (s *script) awaitCheckpoint() {
	time.Sleep(3 * time.Second)
	before := strings.Fields(s.checkpoints())
	kit.Await(s.t, "all have taken a checkpoint", func() bool {
		s.publish(message("pump", "", 1))
		for i, now := range strings.Fields(s.checkpoints()) {
			if now == before[i] {
				return false
			}
		}
		return true
	})
}
