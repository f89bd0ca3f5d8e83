package mosquitto

import (
	"errors"
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/users/passwords"
)

// logins is the content of a password file. It is immutable.
type logins struct {
	hashes map[string]*passwords.Hash // nil: the user's line is invalid, and no password is right
	decoy  *passwords.Hash            // of any user; nil if there is none
}

var errPlain = errors.New("the password is not hashed; run mosquitto_passwd -U")

// parsePasswords parses a password file. As in Mosquitto, an invalid line only keeps its user out; the problems name the lines.
func parsePasswords(path string, data []byte) (l *logins, problems []error) {
	l = &logins{hashes: map[string]*passwords.Hash{}}
	for i, line := range strings.Split(string(data), "\n") {
		if strings.HasPrefix(line, "#") || !strings.Contains(line, ":") {
			continue
		}
		parts := strings.SplitN(line, ":", 3)
		user, text := strings.TrimSpace(parts[0]), strings.TrimSpace(parts[1])
		if user == "" {
			continue
		}
		var h *passwords.Hash
		err := errPlain
		if strings.HasPrefix(text, "$") {
			h, err = passwords.Parse(text)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s:%d: user %q cannot log in: %w", path, i+1, user, err))
		} else {
			l.decoy = h
		}
		l.hashes[user] = h // the last line of a user counts
	}
	return l, problems
}
