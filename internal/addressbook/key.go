package addressbook

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/util/files"
)

var (
	errNotP256  = errors.New("not a P-256 key")
	errNotAKey  = errors.New("neither a SEC 1 nor a PKCS #8 private key")
	errNoPEM    = errors.New("no PEM block EC PRIVATE KEY or PRIVATE KEY")
	errNoPubPEM = errors.New("no PEM block PUBLIC KEY")
)

// LoadKey reads a node's private key from a PEM file, in SEC 1 or PKCS #8 form.
func LoadKey(path string) (*ecdsa.PrivateKey, error) { return loadPEM(path, "key", parseKeyPEM) }

// LoadPublicKey reads a node's public key from a PEM file.
func LoadPublicKey(path string) (*ecdsa.PublicKey, error) {
	return loadPEM(path, "public key", parsePublicKey)
}

func loadPEM[K any](path, what string, parse func([]byte) (*K, error)) (*K, error) {
	data, err := files.ReadPEM(path)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", what, err)
	}
	key, err := parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}

// ParseKeyHex parses a node's private key from the hex form of its SEC 1 or PKCS #8 DER. Errors do
// not contain the key.
func ParseKeyHex(s string) (*ecdsa.PrivateKey, error) {
	der, err := hex.DecodeString(strings.TrimSpace(s))
	if err != nil {
		return nil, errors.New("not a hex number")
	}
	return parseKeyDER(der)
}

// parseKeyPEM returns the first private key in data. It skips other blocks, such as the EC
// PARAMETERS that openssl ecparam writes first.
func parseKeyPEM(data []byte) (*ecdsa.PrivateKey, error) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "EC PRIVATE KEY" || block.Type == "PRIVATE KEY" {
			return parseKeyDER(block.Bytes)
		}
	}
	return nil, errNoPEM
}

func parseKeyDER(der []byte) (*ecdsa.PrivateKey, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		parsed, err = x509.ParseECPrivateKey(der)
	}
	if err != nil {
		return nil, errNotAKey
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, errNotP256
	}
	return key, nil
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), nil
}

func parsePublicKey(text []byte) (*ecdsa.PublicKey, error) {
	block, _ := pem.Decode(text)
	if block == nil || block.Type != "PUBLIC KEY" {
		return nil, errNoPubPEM
	}
	parsed, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, errors.New("the PEM block is not a public key")
	}
	key, ok := parsed.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, errNotP256
	}
	return key, nil
}

func encodePublicKey(key *ecdsa.PublicKey) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode public key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), nil
}
