package sources

import (
	"errors"
	"os"
	"strings"

	"github.com/foxmq/foxmq/internal/util/files"
)

// Secret is where a secret is: in a file, or in a variable of the environment.
type Secret struct {
	File     string `toml:"file"`
	Variable string `toml:"variable"`
}

var errNoSecret = errors.New(`want { file = "PATH" } or { variable = "NAME" }`)

// secret returns a secret, without the line end that editors add.
func (t *table) secret(s Secret) (string, error) {
	var text string
	switch {
	case (s.File == "") == (s.Variable == ""):
		return "", errNoSecret
	case s.File != "":
		data, err := files.ReadText(s.File)
		if err != nil {
			return "", err
		}
		text = strings.TrimRight(string(data), "\r\n")
	default:
		text = os.Getenv(s.Variable)
	}
	if text == "" {
		return "", errors.New("the secret is empty")
	}
	t.origin.WriteString(text)
	return text, nil
}
