package store

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// asideInterval is how often the directories that were set aside are measured. Their removal is
// noticed within a second.
const asideInterval = time.Minute

// AsideDir is a directory with data that was set aside. Its bytes are missing from the node's space.
type AsideDir struct {
	Path  string `json:"path"`
	Bytes int64  `json:"bytes"`
}

// measureAside updates Stats.Aside, and returns the directories as Aside does.
func (s *Store) measureAside() []string {
	paths := s.Aside()

	var dirs []AsideDir
	total := int64(0)
	for _, path := range paths {
		dir := AsideDir{Path: path, Bytes: treeBytes(path)}
		if absolute, err := filepath.Abs(path); err == nil { // commands run in another directory
			dir.Path = absolute
		}
		dirs = append(dirs, dir)
		total += dir.Bytes
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Aside = dirs
	s.stats.AsideBytes = total
	return paths
}

// treeBytes returns the bytes that the files below a directory take, as far as they can be read.
func treeBytes(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			bytes += allocated(path)
		}
		return nil
	})
	return bytes
}

// followAside measures the directories that were set aside until they are gone, or ctx ends. New ones
// appear only until Open returns.
func (s *Store) followAside(ctx context.Context) {
	paths, measured := s.measureAside(), time.Now()
	for len(paths) > 0 && pace.Sleep(ctx, pace.Next(time.Second)) {
		if !slices.Equal(s.Aside(), paths) || time.Since(measured) >= asideInterval {
			paths, measured = s.measureAside(), time.Now()
		}
	}
}
