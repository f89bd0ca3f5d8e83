//go:build !foxmq_light

package sqlconn

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strconv"
	"strings"
)

// jsonLimits describe the JSON that a database takes.
type jsonLimits struct {
	depth    int  // of arrays and objects
	zeroByte bool // a string may contain \u0000
}

// PostgreSQL keeps 16,383 decimal places, and refuses a number with more. These bounds stay below
// that.
const (
	maxNumberLength = 1000
	maxExponent     = 1000
)

// jsonChecker decides which payloads go into the JSON column. It reuses its buffers.
type jsonChecker struct {
	limits  jsonLimits
	decoder jsontext.Decoder
}

// accepts reports whether a payload is one JSON value that the database takes. The decoder itself
// refuses invalid UTF-8 and lone surrogates.
func (c *jsonChecker) accepts(payload []byte) bool {
	c.decoder.Reset(bytes.NewBuffer(payload), jsontext.AllowDuplicateNames(true))
	mayHaveZero := !c.limits.zeroByte && bytes.Contains(payload, []byte(`\u0000`))

	for more := true; more; more = c.decoder.StackDepth() > 0 {
		token, err := c.decoder.ReadToken()
		switch {
		case err != nil, c.decoder.StackDepth() > c.limits.depth:
			return false
		case token.Kind() == '0' && !isOrdinary(token.String()):
			return false
		case token.Kind() == '"' && mayHaveZero && strings.Contains(token.String(), "\x00"):
			return false
		}
	}

	_, err := c.decoder.ReadToken()
	return errors.Is(err, io.EOF)
}

// isOrdinary reports whether a number fits both PostgreSQL's numeric and MySQL's double.
func isOrdinary(number string) bool {
	if len(number) > maxNumberLength {
		return false
	}

	if at := strings.IndexAny(number, "eE"); at >= 0 {
		exponent, err := strconv.Atoi(number[at+1:])
		if err != nil || exponent < -maxExponent || exponent > maxExponent {
			return false
		}
	}

	_, err := strconv.ParseFloat(number, 64)
	return err == nil
}
