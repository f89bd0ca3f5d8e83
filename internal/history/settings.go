package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/foxmq/foxmq/internal/util/files"
)

const settingsFile = "settings.json"

// Settings are the operator's settings for a history. They are saved beside it, so that a start without them does not remove it.
type Settings struct {
	Keep   string   `json:"keep-stream"` // empty: nothing is kept
	Except []string `json:"keep-stream-except"`
}

// LoadSettings returns what was saved in a history's directory, or the zero value.
func LoadSettings(dir string) (s Settings, err error) {
	text, err := os.ReadFile(filepath.Join(dir, settingsFile))
	if err != nil {
		return s, unlessMissing(err)
	}
	if err := json.Unmarshal(text, &s); err != nil {
		return Settings{}, fmt.Errorf("%s: %w", filepath.Join(dir, settingsFile), err)
	}
	return s, nil
}

// Save saves the settings in a history's directory.
func (s Settings) Save(dir string) error {
	path := filepath.Join(dir, settingsFile)
	if s.Keep == "" {
		return unlessMissing(os.Remove(path))
	}
	if old, err := LoadSettings(dir); err == nil && old.Keep == s.Keep && slices.Equal(old.Except, s.Except) {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return files.WriteStream(path, 0o600, func(to io.Writer) error { return json.NewEncoder(to).Encode(s) })
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
