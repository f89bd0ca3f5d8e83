package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"math/big"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

func TestCertificateMayHaveANegativeSerialNumber(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7abbccdd)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	kit.Must(t, err)

	// Go makes no such certificate, so the sign is changed afterwards.
	cert, err := x509.ParseCertificate(bytes.Replace(der, []byte("\x7a\xbb\xcc\xdd"), []byte("\xfa\xbb\xcc\xdd"), 1))
	kit.Must(t, err)
	if cert.SerialNumber.Sign() >= 0 {
		t.Errorf("the serial number is %v", cert.SerialNumber)
	}
}
