package listener

import (
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestTheKeyOfAnotherCertificateIsNamed(t *testing.T) {
	one, other := t.TempDir(), t.TempDir()
	writePair(t, one)
	writePair(t, other)
	_, err := NewCertificates(CertificateConfig{
		Pairs: []Pair{{filepath.Join(one, "cert.pem"), filepath.Join(other, "key.pem")}},
	})
	if err == nil || !strings.Contains(err.Error(), "private key does not match") ||
		!strings.Contains(err.Error(), other) {
		t.Error(err)
	}
}

func TestCertificateOutsideItsValidityIsNamed(t *testing.T) {
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	pair := &tls.Certificate{Leaf: &x509.Certificate{NotBefore: begin, NotAfter: begin.Add(time.Hour)}}
	for now, want := range map[time.Time]string{
		begin.Add(-time.Minute):     "not valid yet",
		begin.Add(time.Minute):      "",
		begin.Add(51 * time.Minute): "expires soon",
		begin.Add(61 * time.Minute): "expired",
	} {
		core, logs := observer.New(zap.InfoLevel)
		warnOfDates(pair, "cert.pem", now, zap.New(core))
		got := ""
		for _, entry := range logs.All() {
			got += entry.Message
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("at %v: %q, want %q", now, got, want)
		}
	}
}
