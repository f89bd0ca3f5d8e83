package tlsutil

import (
	"bytes"
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
)

// A client that trusts the authority trusts the servers that it signed for, by their names only.
func TestIssuedCertificateIsTrustedByItsNames(t *testing.T) {
	authority, err := NewAuthority(newKey(t, elliptic.P256()))
	if err != nil {
		t.Fatal(err)
	}
	cert, err := authority.Issue(newKey(t, elliptic.P256()), []string{"foxmq.local", "192.0.2.1", "::1"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(authority.Certificate)
	for name, good := range map[string]bool{
		"foxmq.local": true, "192.0.2.1": true, "::1": true, "localhost": false, "192.0.2.2": false,
	} {
		_, _, err, _ := shake(t, &tls.Config{RootCAs: pool, ServerName: name}, Server(*cert, nil))
		if (err == nil) != good {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// An issued certificate stays the same until the next one is due, and is replaced long before it
// ends. None is valid for longer than phones accept.
func TestIssuedCertificateIsRenewed(t *testing.T) {
	authority, err := NewAuthority(newKey(t, elliptic.P256()))
	if err != nil {
		t.Fatal(err)
	}
	key := newKey(t, elliptic.P256())
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	end, last, changes := now.AddDate(10, 0, 0), []byte(nil), 0
	for ; now.Before(end); now = now.Add(24 * time.Hour) {
		cert, err := authority.Issue(key, []string{"a"}, now)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(last, cert.Certificate[0]) {
			last, changes = cert.Certificate[0], changes+1
		}
		if from, until := cert.Leaf.NotBefore, cert.Leaf.NotAfter; until.Sub(from) > 825*24*time.Hour ||
			now.Sub(from) < 300*24*time.Hour || until.Sub(now) < 300*24*time.Hour {
			t.Fatalf("on %v the certificate is valid from %v to %v", now, from, until)
		}
	}
	if changes < 10 || changes > 30 {
		t.Errorf("%d certificates in ten years", changes)
	}
}

func TestDerivedAuthorityKey(t *testing.T) {
	key := newKey(t, elliptic.P256())
	first, err := DeriveAuthorityKey(key)
	if err != nil {
		t.Fatal(err)
	}
	second, err := DeriveAuthorityKey(key)
	if err != nil || !first.Equal(second) {
		t.Errorf("one node key gives two authorities, %v", err)
	}
	other, err := DeriveAuthorityKey(newKey(t, elliptic.P256()))
	if err != nil || first.Equal(other) || first.Equal(key) {
		t.Errorf("two keys are the same, %v", err)
	}
}
