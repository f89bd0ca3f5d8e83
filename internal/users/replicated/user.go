package replicated

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
)

// User is what the cluster keeps about a user, as JSON. A program that does not know a field refuses the user, so a later
// program can change anything by adding a field.
type User struct {
	Hash      string       `json:"hash,omitzero"`      // of the password, see passwords.Parse; "": there is none
	Password  uint64       `json:"password,omitzero"`  // counts the passwords; another hash of the same one does not count
	Superuser bool         `json:"superuser,omitzero"` // may do everything
	Rules     []users.Rule `json:"rules,omitempty"`    // none: those of users.Everyone
	users.Limits
}

// account is a User that is ready for use. It is immutable.
type account struct {
	User
	index uint64          // of the entry
	hash  *passwords.Hash // nil: there is no password
	rules *rules          // nil: those of users.Everyone
}

// rules are a user's, with both defaults for what none of them matches.
type rules struct{ closed, open *users.Rules }

func newRules(list []users.Rule) (*rules, error) {
	closed, err := users.NewRules(list, false)
	if err != nil {
		return nil, err
	}
	open, err := users.NewRules(list, true)
	return &rules{closed, open}, err
}

func newAccount(u *User) (*account, error) {
	a := &account{User: *u}
	if min(u.Connections, u.PublishRate, u.PublishBytes) < 0 {
		return nil, errors.New("a limit is below 0")
	}
	var err error
	if u.Hash != "" {
		if a.hash, err = passwords.Parse(u.Hash); err != nil {
			return nil, err
		}
	}
	if len(u.Rules) > 0 {
		a.rules, err = newRules(u.Rules)
	}
	return a, err
}

func readAccount(e *replica.Entry) (*account, error) {
	var u User
	d := json.NewDecoder(bytes.NewReader(e.Value))
	d.DisallowUnknownFields()
	if err := d.Decode(&u); err != nil {
		return nil, err
	}
	a, err := newAccount(&u)
	if err != nil {
		return nil, err
	}
	a.index = e.Index
	return a, nil
}
