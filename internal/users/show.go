package users

import (
	"encoding/json"

	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// Files is what users.toml and permissions.toml have in force, without anything about passwords.
type Files struct {
	Users       []string        `json:"users" jsonschema:"the names in users.toml"`
	Anonymous   bool            `json:"allow-anonymous-login" jsonschema:"as users.toml has it"`
	Permissions json.RawMessage `json:"permissions,omitempty" jsonschema:"the content of permissions.toml; absent: everything is allowed"`
}

// Files returns what is in force.
func (s *Store) Files() Files {
	a := s.accounts.Load()
	files := Files{Users: append([]string{}, a.names...), Anonymous: a.allowAnonymous}
	var content map[string]any
	if p := s.permissions.Load(); tomlfile.Decode(p.file, p.text, &content) == nil && len(content) > 0 {
		files.Permissions, _ = json.Marshal(content) // texts, numbers and booleans
	}
	return files
}
