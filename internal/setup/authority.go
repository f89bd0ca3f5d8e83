package setup

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// create begins a site. Its authority is the one at a given path, or the one in its directory, or new.
func (s *site) create(given string) error {
	s.record = record{Days: DefaultDays, Written: map[string]string{}}
	if s.draft.has(authorityFile) {
		if err := s.adopt(s.path(authorityFile)); err != nil {
			return err
		}
		return s.checkAuthority(given)
	}
	if given != "" {
		return s.adopt(authorityPath(given))
	}

	key, err := addressbook.NewKey()
	if err != nil {
		return err
	}
	return s.beginAuthority(key, nil)
}

// authorityPath returns the file with an authority's key, for the path of a site or of that file.
func authorityPath(given string) string {
	if info, err := os.Stat(given); err == nil && info.IsDir() {
		return filepath.Join(given, authorityFile)
	}
	return given
}

func loadAuthorityKey(path string) (crypto.Signer, error) {
	key, err := readAuthorityKey(path)
	if err != nil {
		return nil, hint.With(fmt.Errorf("the existing authority: %w", err),
			"name a site, or a PEM file with an unencrypted key and its certificate")
	}
	return key, nil
}

// adopt takes an existing authority. Its certificate is in the file with its key, or in ca.crt beside it.
func (s *site) adopt(path string) error {
	key, err := loadAuthorityKey(path)
	if err != nil {
		return err
	}
	own, err := readRegular(path)
	if err != nil {
		return err
	}
	besidePath := filepath.Join(filepath.Dir(path), CAFile)
	beside, err := readRegular(besidePath)
	if files.UnlessMissing(err) != nil {
		return err
	}

	trusted := certificatesIn(besidePath, beside)
	all := slices.Concat(certificatesIn(path, own), trusted)
	cert := certificateOf(key, all)
	if err := s.checkAdopted(path, cert, len(all) > 0 || asOwnKey(key) == nil); err != nil {
		return err
	}

	// The operator may have added other authorities to that file.
	if certificateOf(key, trusted) != nil && !s.draft.has(CAFile) {
		var text []byte
		for _, c := range trusted {
			text = append(text, encodeCertificate(c.Raw)...)
		}
		s.draft.write(CAFile, text, publicMode)
	}

	s.notef("the site has the authority of %s; certificates that it has issued before stay valid", path)
	return s.beginAuthority(key, cert)
}

// checkAdopted fails if clients would refuse what an existing authority signs.
func (s *site) checkAdopted(path string, cert *x509.Certificate, needsCertificate bool) error {
	switch {
	case cert == nil && needsCertificate:
		return hint.With(fmt.Errorf("the key in %s belongs to no certificate there or in %s beside it", path, CAFile),
			"use the key of the authority that the clients trust, and append its certificate to that file")
	case cert == nil:
		s.warnf("%s has no certificate; unless FoxMQ has made that authority, append it and begin again", path)
	case !cert.IsCA || cert.KeyUsage != 0 && cert.KeyUsage&x509.KeyUsageCertSign == 0:
		return fmt.Errorf("the certificate of %s is not one of an authority: it may not sign others", path)
	case s.Now.After(cert.NotAfter):
		return fmt.Errorf("the authority of %s has expired on %s", path, cert.NotAfter.Format(time.DateOnly))
	}
	return nil
}

// beginAuthority writes the authority of a new site. The certificate may be nil.
func (s *site) beginAuthority(key crypto.Signer, cert *x509.Certificate) error {
	encoded, err := encodeAuthorityKey(key)
	if err != nil {
		return err
	}
	if cert != nil {
		encoded = append(encoded, encodeCertificate(cert.Raw)...)
	}

	s.draft.write(authorityFile, encoded, secretMode)
	s.record.Authority.Key = authorityFingerprint(key)
	return s.useAuthority(key)
}

// open reads the record and the authority of a site, which must be the given one, if any.
func (s *site) open(given string) error {
	if err := s.readRecord(); err != nil {
		return err
	}

	const remedy = "restore authority.pem from a backup; if it is lost, begin another site with --existing"
	path := s.path(authorityFile)
	key, err := readAuthorityKey(path)
	if err != nil {
		return hint.With(fmt.Errorf("the site's authority: %w", err), remedy)
	}
	if authorityFingerprint(key) != s.record.Authority.Key {
		return hint.With(fmt.Errorf("%s is not the authority that %s names", path, recordFile), remedy)
	}

	s.draft.protect(authorityFile)
	return errors.Join(s.checkAuthority(given), s.useAuthority(key))
}

// checkAuthority fails if a path is given, and has another authority than the site.
func (s *site) checkAuthority(given string) error {
	if given == "" {
		return nil
	}

	key, err := loadAuthorityKey(authorityPath(given))
	if err == nil && authorityFingerprint(key) != s.record.Authority.Key {
		return hint.With(fmt.Errorf("--authority: %s has another authority already", s.Dir), "name a new directory")
	}
	return err
}

func (s *site) useAuthority(key crypto.Signer) (err error) {
	// An authority that was made elsewhere signs under its own name, and may end.
	own, _ := s.draft.read(authorityFile)
	switch cert := certificateOf(key, certificatesIn(authorityFile, own)); {
	case cert != nil:
		s.authority = tlsutil.ExistingAuthority(cert, key)
	case asOwnKey(key) != nil:
		s.authority, err = tlsutil.NewAuthority(asOwnKey(key))
	default:
		err = hint.With(fmt.Errorf("%s lacks the authority's certificate", s.path(authorityFile)), "append it")
	}
	if err != nil {
		return err
	}

	if end := s.authority.Certificate.NotAfter; end.Sub(s.Now) < time.Duration(s.record.Days)*day {
		s.warnf("the authority expires on %s, and clients then refuse all hosts", end.Format(time.DateOnly))
	}

	// Keep a file to which the operator has added other authorities.
	present, _ := s.draft.read(CAFile)
	if certificateOf(key, certificatesIn(CAFile, present)) != nil {
		return nil
	}

	s.draft.write(CAFile, encodeCertificate(s.authority.Certificate.Raw), publicMode)
	if !s.report.Created {
		s.notef("restored %s", s.path(CAFile))
	}
	return nil
}

// certificateOf returns the first of the certificates that is for a key, or nil.
func certificateOf(key crypto.Signer, all []*x509.Certificate) *x509.Certificate {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return container.Find(all, func(cert *x509.Certificate) bool { return ok && public.Equal(cert.PublicKey) })
}

// explainRestore comes before the first start of a site that may take the place of another.
func (s *site) explainRestore(r *Request) {
	if s.report.Created && !r.Existing && (r.Authority != "" || files.Exists(s.path(authorityFile))) {
		s.step("To restore a backup, do not deploy: that starts an empty cluster. Run this instead:",
			"foxmq restore BACKUP "+shell.QuotePath(s.Dir))
	}
}
