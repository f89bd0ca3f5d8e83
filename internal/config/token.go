package config

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/util/files"
)

// Bounds on the token of the admin listener, in bytes. A shorter one could be guessed.
const (
	leastToken = 16
	mostToken  = 1024
)

// Token returns the token that was given itself or in a file, "" if there is none.
func Token(token, file string) (string, error) {
	if token != "" && file != "" {
		return "", errors.New("both admin-token and admin-token-file are set")
	}
	if file == "" {
		return token, nil
	}
	data, err := files.ReadText(file)
	if err != nil {
		return "", fmt.Errorf("admin-token-file: %w", err)
	}
	token = string(bytes.TrimRight(data, "\r\n"))
	if token == "" {
		err = errNoToken
	} else {
		_, err = parseToken(token)
	}
	if err != nil {
		return "", fmt.Errorf("admin-token-file: %s: %w", file, err)
	}
	return token, nil
}

var errNoToken = fmt.Errorf("want a token of %d to %d characters, such as openssl rand -hex 32 writes", leastToken, mostToken)

// parseToken takes what a header can carry as one word, or nothing.
func parseToken(s string) (any, error) {
	if s == "" {
		return "", nil
	}
	if len(s) < leastToken || len(s) > mostToken {
		return "", errNoToken
	}
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' {
			return "", errors.New("want a token of ASCII characters without spaces, on one line")
		}
	}
	return s, nil
}
