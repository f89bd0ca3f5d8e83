package event

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/big"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// halfOrder is half of the P-256 group order, and the maximum of a signature's s ("low-s form").
// Both s and order−s would be valid ECDSA; allowing only the lower one keeps anybody without the
// key from deriving a second signature.
var halfOrder = new(big.Int).Rsh(elliptic.P256().Params().N, 1)

// Sign signs the event with its creator's key. Seal must have been called before.
func (e *Event) Sign(key *ecdsa.PrivateKey) (err error) {
	e.Signature, err = SignHash(key, e.id)
	return err
}

// IsSigned reports whether the event has a signature, valid or not.
func (e *Event) IsSigned() bool { return e.Signature != Signature{} }

// Verify reports whether the event was signed with the given key, in low-s form.
func (e *Event) Verify(key *ecdsa.PublicKey) bool { return e.Signature.Verify(key, e.id) }

// SignHash signs a hash, in low-s form. It uses the deterministic nonce of RFC 6979, which saves a
// third of the time: crypto/ecdsa derives that nonce with SHA-256, but a random one with SHA-512.
func SignHash(key *ecdsa.PrivateKey, hash [sha256.Size]byte) (sig Signature, err error) {
	der, err := key.Sign(nil, hash[:], crypto.SHA256)
	if err != nil {
		return sig, fmt.Errorf("sign: %w", err)
	}

	var pair cryptobyte.String
	input := cryptobyte.String(der)
	r := new(big.Int)
	s := new(big.Int)
	if !input.ReadASN1(&pair, asn1.SEQUENCE) || !pair.ReadASN1Integer(r) || !pair.ReadASN1Integer(s) {
		return sig, errors.New("sign: crypto/ecdsa returned invalid ASN.1")
	}

	if s.Cmp(halfOrder) > 0 {
		s.Sub(elliptic.P256().Params().N, s)
	}
	r.FillBytes(sig[:32])
	s.FillBytes(sig[32:])
	return sig, nil
}

// Verify reports whether the hash was signed with the given key, in low-s form.
func (sig *Signature) Verify(key *ecdsa.PublicKey, hash [sha256.Size]byte) bool {
	r := new(big.Int).SetBytes(sig[:32])
	s := new(big.Int).SetBytes(sig[32:])
	return s.Cmp(halfOrder) <= 0 && ecdsa.Verify(key, hash[:], r, s)
}
