package store

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestStateIsReadAheadWhileItLoads(t *testing.T) {
	s, err := createState(filepath.Join(t.TempDir(), nameState))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()

	changes, _ := storedChanges(map[string][]byte{"key": []byte("value")})
	if _, err := s.commit(changes, header{}, false); err != nil {
		t.Fatal(err)
	}

	flagsOfMap := regexp.MustCompile(fmt.Sprintf(`(?ms)^0*%x-.*?^VmFlags:(.*?)$`, s.db.Info().Data))
	random := func() bool {
		maps, _ := os.ReadFile("/proc/self/smaps")
		found := flagsOfMap.FindStringSubmatch(string(maps))
		return found != nil && strings.Contains(found[1], " rr")
	}
	if !random() {
		t.Skip("the system does not show how a memory map is read")
	}

	ahead := false
	err = s.loadAll(func(_, _ []byte) error {
		ahead = !random()
		return nil
	})
	if err != nil || !ahead || !random() {
		t.Errorf("read ahead while loading: %t, afterwards: %t, error: %v", ahead, !random(), err)
	}
}
