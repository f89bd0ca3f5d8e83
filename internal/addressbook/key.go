package addressbook

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/util/files"
)

var (
	errNotP256  = errors.New("not a P-256 key")
	errNotAKey  = errors.New("neither a SEC 1 nor a PKCS #8 private key")
	errNoPEM    = errors.New("no PEM block EC PRIVATE KEY or PRIVATE KEY")
	errDamaged  = errors.New("a PEM block is damaged; copy it again")
	errNoPubPEM = errors.New("no PEM block PUBLIC KEY")
)

const publicKeyType = "PUBLIC KEY"

var privateKeyTypes = []string{"PRIVATE KEY", "EC PRIVATE KEY"}

// LoadKey reads a node's private key from a PEM file, in SEC 1 or PKCS #8 form.
func LoadKey(path string) (*ecdsa.PrivateKey, error) { return loadPEM(path, "key", firstPrivateKey) }

// ParseKey is LoadKey for the content of a file.
func ParseKey(text []byte) (*ecdsa.PrivateKey, error) {
	return firstPrivateKey(files.ParseBlocks("key", text))
}

// WarnOfKeyFile warns of the blocks in a file that LoadKey does not use.
func WarnOfKeyFile(path string, warn files.Warn) {
	blocks, _ := files.ReadBlocks(path) // LoadKey reports any error
	blocks.First(warn, privateKeyTypes...)
}

// LoadPublicKey reads a node's public key from a PEM file.
func LoadPublicKey(path string) (*ecdsa.PublicKey, error) {
	return loadPEM(path, "public key", firstPublicKey)
}

// WarnOfPublicKeyFile warns of the blocks in a file that LoadPublicKey does not use.
func WarnOfPublicKeyFile(path string, warn files.Warn) {
	blocks, _ := files.ReadBlocks(path) // LoadPublicKey reports any error
	blocks.First(warn, publicKeyType)
}

func loadPEM[K any](path, what string, parse func(files.Blocks) (*K, error)) (*K, error) {
	blocks, err := files.ReadBlocks(path)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", what, err)
	}
	key, err := parse(blocks)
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

func firstPrivateKey(blocks files.Blocks) (*ecdsa.PrivateKey, error) {
	if block, ok := blocks.First(nil, privateKeyTypes...); ok {
		return parseKeyDER(block.Bytes)
	}
	return nil, damagedOr(errNoPEM, blocks)
}

// damagedOr says why the blocks have no key.
func damagedOr(missing error, blocks files.Blocks) error {
	if slices.ContainsFunc(blocks, func(b files.Block) bool { return b.Damaged }) {
		return errDamaged
	}
	return missing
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

// EncodeKey returns a private key as PEM.
func EncodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), nil
}

func parsePublicKey(text []byte) (*ecdsa.PublicKey, error) {
	return firstPublicKey(files.ParseBlocks("", text))
}

func firstPublicKey(blocks files.Blocks) (*ecdsa.PublicKey, error) {
	block, ok := blocks.First(nil, publicKeyType)
	if !ok {
		return nil, damagedOr(errNoPubPEM, blocks)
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

// EncodePublicKey returns a public key as PEM.
func EncodePublicKey(key *ecdsa.PublicKey) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode public key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), nil
}

// SaveKey writes a private key to a file that LoadKey reads, and that only its owner may.
func SaveKey(path string, key *ecdsa.PrivateKey) error {
	private, err := EncodeKey(key)
	if err != nil {
		return err
	}
	return files.Write(files.File{Path: path, Data: private, Mode: 0o600})
}
