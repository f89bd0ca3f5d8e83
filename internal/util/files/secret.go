package files

import "strings"

// ReadSecret reads a password or token from a text file, without the trailing newlines that editors add.
func ReadSecret(path string) (string, error) {
	text, err := ReadText(path)
	return strings.TrimRight(string(text), "\r\n"), err
}
