package tlsutil

import (
	"crypto/x509"
	"fmt"

	"github.com/foxmq/foxmq/internal/util/files"
)

// ReadAuthorities reads a PEM file of trusted certificates. For the path "" it returns nil, for which a TLS client uses the system's
// roots.
func ReadAuthorities(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	pem, err := files.ReadPEM(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate in PEM form", path)
	}
	return pool, nil
}
