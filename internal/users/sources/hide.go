package sources

import "github.com/foxmq/foxmq/internal/util/logging"

// hiddenError is an error whose text has lost the credentials of a login.
type hiddenError struct {
	error
	text string
}

func (e *hiddenError) Error() string { return e.text }
func (e *hiddenError) Unwrap() error { return e.error }

// hide removes the login's credentials from an error, which goes to the log and the status. Servers quote what they were asked.
func (l *Login) hide(err error) error {
	if err == nil {
		return nil
	}
	return &hiddenError{err, l.redact(err.Error())}
}

// redact removes the login's credentials from a text.
func (l *Login) redact(text string) string {
	secrets := []string{string(l.Password)}
	if logging.LooksRandom(l.User) {
		secrets = append(secrets, l.User)
	}
	return logging.Without(logging.Redact(text), secrets...)
}
