package tlsutil

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/util/files"
)

// ReadIssuers returns those certificates of a PEM file that continue a chain towards its root. The
// root itself is left out, since clients must have it already.
func ReadIssuers(file string, chain [][]byte, warn files.Warn) (issuers [][]byte, err error) {
	blocks, err := files.ReadBlocks(file)
	if err != nil {
		return nil, fmt.Errorf("read the certificate's chain: %w", err)
	}

	var candidates []*x509.Certificate
	for _, b := range blocks.All(warn, certificateTypes...) {
		der, _, err := splitCertificate(b)
		if err != nil {
			return nil, err
		}
		cert, err := x509.ParseCertificate(der)
		isKnown := slices.ContainsFunc(chain, func(known []byte) bool { return bytes.Equal(known, der) })
		if err == nil && !isKnown && !bytes.Equal(cert.RawIssuer, cert.RawSubject) {
			candidates = append(candidates, cert)
		}
	}

	last, err := x509.ParseCertificate(chain[len(chain)-1])
	if err != nil {
		return nil, nil //nolint:nilerr // only the other side must understand an intermediate
	}

	signsLast := func(c *x509.Certificate) bool { return last.CheckSignatureFrom(c) == nil }
	for {
		next := slices.IndexFunc(candidates, signsLast)
		if next < 0 {
			return issuers, nil
		}
		last = candidates[next]
		issuers = append(issuers, last.Raw)
		candidates = slices.Delete(candidates, next, next+1)
	}
}
