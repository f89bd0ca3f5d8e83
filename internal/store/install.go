package store

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/util/files"
)

// writeMarker marks the checkpoint in fetch as complete. From then on every Open continues the install.
func writeMarker(dir string) error {
	return files.Write(files.File{Path: filepath.Join(dir, nameInstall), Data: []byte(firstVersion), Mode: 0o600})
}

// finishInstall installs the fetched checkpoint if there is a marker. It can be interrupted at any point and repeated.
func finishInstall(dir string, stepped func(string)) error {
	marker := filepath.Join(dir, nameInstall)
	if !exists(marker) {
		return nil
	}
	if err := syncDirs(dir); err != nil { // the marker must be durable before anything is removed
		return err
	}
	fetch := filepath.Join(dir, nameFetch)
	for _, name := range []string{nameLog, nameState} {
		if from, to := filepath.Join(fetch, name), filepath.Join(dir, name); exists(from) {
			if err := replace(from, to, stepped); err != nil {
				return err
			}
			stepped(name + " replaced")
		}
	}
	if err := syncDirs(dir); err != nil {
		return err
	}
	if err := os.Remove(marker); err != nil {
		return err
	}
	stepped("marker removed")
	return errors.Join(os.RemoveAll(fetch), syncDirs(dir))
}

// replace is a rename that also replaces directories.
func replace(from, to string, stepped func(string)) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	stepped(filepath.Base(to) + " removed")
	return os.Rename(from, to)
}
