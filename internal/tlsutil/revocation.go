package tlsutil

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/foxmq/foxmq/internal/util/files"
)

// Revoked has the revoked certificates, by their issuer's name in DER followed by their serial
// number [RFC 5280, section 4.1.2.2].
type Revoked map[string]bool

// pemList also matches a list that is damaged or cut short. pem.Decode would skip that, and so let
// its certificates in again.
var pemList = regexp.MustCompile(`-----BEGIN X509 CRL-----[^-]*(-----END X509 CRL-----)?`)

// ReadRevoked reads a file with revocation lists (CRL), each of which must be signed by a
// certificate in authoritiesFile. It ignores their dates: an outdated list still says what is
// revoked, and must not lock all clients out. For the path "" it returns nil.
func ReadRevoked(path, authoritiesFile string) (Revoked, error) {
	if path == "" {
		return nil, nil
	}
	data, listsErr := files.SettingsLimit.ReadBytes(path)
	authorities, authoritiesErr := files.ReadPEM(authoritiesFile)
	if err := errors.Join(listsErr, authoritiesErr); err != nil {
		return nil, fmt.Errorf("read revocation lists: %w", err)
	}
	revoked, lists := Revoked{}, pemList.FindAll(data, -1)
	rest := pemList.ReplaceAll(data, nil)
	if lists == nil || bytes.IndexByte(rest, 0) >= 0 || bytes.Contains(rest, []byte("END X509 CRL")) {
		// DER, or a list with a damaged first line: it must not be taken for text between
		// the lists.
		lists = append(lists, rest)
	}
	for i, list := range lists {
		if err := revoked.add(list, authorities); err != nil {
			return nil, fmt.Errorf("%s: revocation list %d %w", path, i+1, err)
		}
	}
	return revoked, nil
}

// add uses the deprecated x509.ParseCRL, because x509.ParseRevocationList refuses lists of version
// 1, which `openssl ca` writes unless it is told to number them.
//
//nolint:staticcheck // see above
func (r Revoked) add(data, authorities []byte) error {
	list, err := x509.ParseCRL(data)
	if err != nil {
		return errors.New("is damaged or something else; want PEM blocks X509 CRL in UTF-8, or one list in DER")
	}
	unsigned := fmt.Errorf(
		"is signed by none of the authorities in --tls-client-ca-file; add the certificate of %q there",
		list.TBSCertList.Issuer)
	for block, rest := pem.Decode(authorities); block != nil; block, rest = pem.Decode(rest) {
		if issuer, err := x509.ParseCertificate(block.Bytes); err == nil && issuer.CheckCRLSignature(list) == nil {
			for _, entry := range list.TBSCertList.RevokedCertificates {
				// A critical extension must not be ignored [RFC 5280, section 5.3].
				if slices.ContainsFunc(entry.Extensions, func(e pkix.Extension) bool { return e.Critical }) {
					return errors.New(
						"has an entry with a critical extension, as an indirect list does; use each authority's own list",
					)
				}
				r[string(issuer.RawSubject)+entry.SerialNumber.String()] = true
			}
			unsigned = nil // go on: one key may have certificates under several names
		}
	}
	return unsigned
}

// Check returns an error if the client's certificate is revoked, or that of an authority above it.
func (r Revoked) Check(s tls.ConnectionState) error {
	for _, cert := range slices.Concat(s.VerifiedChains...) {
		if r[string(cert.RawIssuer)+cert.SerialNumber.String()] {
			return fmt.Errorf("the certificate of %q with serial number %X is revoked", cert.Subject, cert.SerialNumber)
		}
	}
	return nil
}
