package listener

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
)

// ClientTrust is the content of the files by which clients' certificates are checked, in a form
// that nodes can compare.
type ClientTrust struct{ Authorities, RevocationLists []byte }

// loaded describes the certificate files that are in force.
type loaded struct {
	trust     ClientTrust
	lifetimes []tlsutil.Lifetime
	readings  []files.Reading
	leaves    map[string]*x509.Certificate // by file; a generated certificate is not among them
}

// look returns what the files have now.
func (c *Certificates) look() []files.Reading {
	return container.Map(c.files, func(f *files.Watched) files.Reading { return files.Look(f.Path()) })
}

// use puts a configuration in force that was just read.
func (c *Certificates) use(config *tls.Config, pairs []tls.Certificate, readings []files.Reading) {
	l := loaded{readings: readings, leaves: map[string]*x509.Certificate{}}
	for i, pair := range pairs { // a generated certificate renews itself
		file := c.config.Pairs[i].CertFile
		l.lifetimes = append(l.lifetimes, tlsutil.ChainLifetimes(file, pair.Certificate)...)
		l.leaves[file] = pair.Leaf
	}
	if file := c.config.AuthoritiesFile; file != "" {
		l.trust.Authorities = tlsutil.AuthorityBytes(file)
		l.trust.RevocationLists = tlsutil.RevocationBytes(c.config.RevocationsFile)
		l.lifetimes = append(l.lifetimes, tlsutil.AuthorityLifetimes(file)...)
	}
	if c.config.RequireLists { // otherwise an expired list stops no client
		l.lifetimes = append(l.lifetimes, c.revoked.Load().Lifetimes(c.config.RevocationsFile)...)
	}

	c.current.Store(config)
	c.loaded.Store(&l)
	c.outcome.Record("", nil)
	c.last.Set(readings...)
}

// refuse records a failed reload. The files are read together, so only the error says which one
// is wrong.
func (c *Certificates) refuse(err error, readings []files.Reading) {
	var named string
	for _, f := range c.files {
		if len(f.Path()) > len(named) && strings.Contains(err.Error(), f.Path()) {
			named = f.Path()
		}
	}
	if named == "" && len(c.files) > 0 {
		named = c.files[0].Path()
	}
	c.outcome.Record(named, err)

	// No changed file is in force, even if it is right.
	for i, r := range readings {
		if !slices.Contains(c.loaded.Load().readings, r) {
			readings[i].Refusal = err
		}
	}
	c.last.Set(readings...)
}

// ClientTrust returns what is in force. Known is false if files are set that no listener reads.
func (s *Set) ClientTrust() (trust ClientTrust, known bool) {
	if s.certificates != nil {
		trust = s.certificates.loaded.Load().trust
	} else if s.cfg.TLSClientCAFile != "" {
		return trust, false
	}

	add := func(all []byte, name string, content []byte) []byte {
		if len(content) == 0 {
			return all
		}
		return fmt.Appendf(slices.Clip(all), "\n%s %x", name, content)
	}
	for _, name := range slices.Sorted(maps.Keys(s.tableCertificates)) {
		own := s.tableCertificates[name].loaded.Load().trust
		trust.Authorities = add(trust.Authorities, name, own.Authorities)
		trust.RevocationLists = add(trust.RevocationLists, name, own.RevocationLists)
	}
	return trust, true
}

// TableSwitches returns what the tables ask of clients' certificates, in a form that nodes can
// compare. It is empty if they ask nothing.
func (c *Config) TableSwitches() []byte {
	var lines []string
	for _, t := range c.Tables {
		switches := []bool{t.TLSRequireClientCert, t.TLSUsernameFromCert, t.TLSRequireCRL, t.UsernameFromProxy}
		if slices.Contains(switches, true) {
			lines = append(lines, fmt.Sprintf("\n%s %v", t.Name, switches))
		}
	}

	slices.Sort(lines)
	return []byte(strings.Join(lines, ""))
}

// Lifetimes returns those of the certificates and revocation lists that clients depend on.
func (s *Set) Lifetimes() (all []tlsutil.Lifetime) {
	for _, c := range s.allCertificates() {
		all = appendNew(all, c.loaded.Load().lifetimes)
	}
	return all
}

// appendNew appends the elements that a list lacks. Listeners may have the same files.
func appendNew[T comparable](list, more []T) []T {
	for _, element := range more {
		if !slices.Contains(list, element) {
			list = append(list, element)
		}
	}
	return list
}

// listWarnings returns the revocation lists that are missing or expire.
func (s *Set) listWarnings() (all []tlsutil.ListWarning) {
	for _, c := range s.mqttCertificates() {
		all = appendNew(all, c.revoked.Load().Warnings(time.Now(), c.config.RequireLists))
	}
	return all
}

// Refusals returns the certificate files whose last reload has failed.
func (s *Set) Refusals() (all []files.Refusal) {
	for _, c := range s.allCertificates() {
		for _, refusal := range c.outcome.Refusals() {
			if !slices.ContainsFunc(all, func(known files.Refusal) bool { return known.File == refusal.File }) {
				all = append(all, refusal)
			}
		}
	}
	return all
}

// Readings returns the last readings of the certificate files.
func (s *Set) Readings() (all []files.Reading) {
	for _, c := range s.allCertificates() {
		all = append(all, c.last.Get()...)
	}
	return all
}

// Leaves returns the certificates that are in force, by file. It leaves out generated ones.
func (s *Set) Leaves() map[string]*x509.Certificate {
	served := map[string]*x509.Certificate{}
	for _, c := range s.allCertificates() {
		maps.Copy(served, c.loaded.Load().leaves)
	}
	return served
}
