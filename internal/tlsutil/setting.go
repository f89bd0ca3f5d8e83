package tlsutil

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
)

// WithSetting adds the name of the relevant setting to a TLS error of a database's client.
func WithSetting(err error) error {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("%w; see ca-file", err)
	}
	if text := err.Error(); strings.Contains(text, "refused TLS") || strings.Contains(text, "not support TLS") {
		return fmt.Errorf("%w; see tls", err)
	}
	return err
}
