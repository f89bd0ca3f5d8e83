package sources

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/foxmq/foxmq/internal/util/files"
)

// key verifies tokens. The key's type determines the algorithms that it may be used with, whatever
// algorithm a token names.
type key struct {
	id         string // "" if it has none
	key        jwt.VerificationKey
	algorithms []string
}

var (
	hmacMethods = []string{"HS256", "HS384", "HS512"}
	rsaMethods  = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
	// RFC 9864 replaces the name EdDSA with Ed25519. For an Ed25519 key, both mean the same.
	edMethods = []string{"EdDSA", "Ed25519"}
)

// ed25519Method is the algorithm EdDSA under the name Ed25519, which the library does not know.
type ed25519Method struct{ jwt.SigningMethod }

// Alg implements jwt.SigningMethod.
func (ed25519Method) Alg() string { return "Ed25519" }

// registerEd25519 adds the name to the library's global list, unless a program that embeds FoxMQ has
// done so.
func registerEd25519() {
	method := ed25519Method{jwt.SigningMethodEdDSA}
	if jwt.GetSigningMethod(method.Alg()) == nil {
		jwt.RegisterSigningMethod(method.Alg(), func() jwt.SigningMethod { return method })
	}
}

// minRSABits is the size of the shortest accepted RSA key [RFC 7518, section 3.3].
const minRSABits = 2048

// newKey returns a public key with its algorithms.
func newKey(public any) (key, error) {
	switch k := public.(type) {
	case *rsa.PublicKey:
		if k.N.BitLen() < minRSABits {
			return key{}, fmt.Errorf("the RSA key has less than %d bits", minRSABits)
		}
		return key{key: k, algorithms: rsaMethods}, nil
	case *ecdsa.PublicKey:
		algorithms := map[elliptic.Curve]string{
			elliptic.P256(): "ES256", elliptic.P384(): "ES384", elliptic.P521(): "ES512",
		}
		if algorithm := algorithms[k.Curve]; algorithm != "" {
			return key{key: k, algorithms: []string{algorithm}}, nil
		}
	case ed25519.PublicKey:
		return key{key: k, algorithms: edMethods}, nil
	}
	return key{}, errors.New("want a key for RSA, ECDSA (P-256, P-384 or P-521) or Ed25519")
}

// readPublicKey reads a public key or a certificate in PEM form. It takes only the first, since the
// authorities that follow a certificate must not sign tokens.
func (t *table) readPublicKey(file string) (key, error) {
	t.readings = append(t.readings, files.Look(file))
	data, err := files.ReadPEM(file)
	if err != nil {
		return key{}, err
	}
	t.origin.Write(data)

	blocks := files.ParseBlocks(file, data)
	for len(blocks) > 1 && blocks[0].Comment {
		blocks[0].Skip(files.WarnIn(t.log), "it is commented out")
		blocks = blocks[1:]
	}
	if len(blocks) == 0 {
		return key{}, fmt.Errorf("%s is not in PEM form", file)
	}
	block := blocks[0]
	if block.Damaged {
		return key{}, fmt.Errorf("%s is damaged; copy it again, or remove it", block)
	}
	for _, other := range blocks[1:] {
		other.Skip(files.WarnIn(t.log), "only the first block counts; give each key a source of its own")
	}

	switch block.Type {
	case "PUBLIC KEY":
		public, err := x509.ParsePKIXPublicKey(block.Bytes)
		if err != nil {
			return key{}, err
		}
		return newKey(public)
	case "CERTIFICATE":
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return key{}, err
		}
		return newKey(certificate.PublicKey)
	}
	return key{}, fmt.Errorf("%s has a %s; want a PUBLIC KEY, as openssl pkey -pubout writes it", file, block.Type)
}

// fixedKeys is a keyring that does not change.
type fixedKeys []key

// find returns the keys that may have signed a token with this header.
func (f fixedKeys) find(algorithm, id string) (all []jwt.VerificationKey) {
	for _, k := range f {
		if slices.Contains(k.algorithms, algorithm) && (k.id == "" || id == "" || k.id == id) {
			all = append(all, k.key)
		}
	}
	return all
}

func (f fixedKeys) current() fixedKeys { return f }
func (fixedKeys) refreshError() error  { return nil }
func (fixedKeys) Close()               {}

// parseKeySet reads a JSON Web Key Set [RFC 7517]. It leaves out symmetric keys and keys that
// cannot verify signatures, and returns in leftOut the reason for each.
func parseKeySet(data []byte) (all fixedKeys, leftOut []error, _ error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
		URL  any               `json:"jwks_uri"`
	}
	if err := json.Unmarshal(data, &set); err != nil {
		return nil, nil, fmt.Errorf("the key set is not understood: %w", err)
	}
	if set.Keys == nil && set.URL != nil {
		return nil, nil, errors.New("the answer is an OpenID configuration; set url to its jwks_uri")
	}
	if set.Keys == nil {
		return nil, nil, errors.New("the answer is not a key set")
	}
	for i, one := range set.Keys {
		k, err := parseKey(one)
		if err == nil {
			all = append(all, k)
			continue
		}
		var named struct{ Kid string }
		_ = json.Unmarshal(one, &named) // if this fails, the error below names the key only by its number
		leftOut = append(leftOut, fmt.Errorf("key %d, %.64q: %w", i+1, named.Kid, err))
	}
	return all, leftOut, nil
}

// number is an integer or a string of bytes in a key, encoded in Base64.
type number []byte

// toURLAlphabet converts standard Base64 to the URL-safe form. Some providers publish the standard
// form in spite of RFC 7518.
var toURLAlphabet = strings.NewReplacer("+", "-", "/", "_", "=", "")

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *number) UnmarshalText(text []byte) (err error) {
	*n, err = base64.RawURLEncoding.DecodeString(toURLAlphabet.Replace(string(text)))
	return err
}

// coordinate returns the number in exactly the length of a coordinate on the curve. Some providers
// drop leading zeros, and some add one.
func (n number) coordinate(curve elliptic.Curve) []byte {
	digits := bytes.TrimLeft(n, "\x00")
	return append(make([]byte, max(0, (curve.Params().BitSize+7)/8-len(digits))), digits...)
}

var errOtherUse = errors.New("the key is not meant for signatures")

func parseKey(data []byte) (key, error) {
	var j struct {
		Type      string `json:"kty"`
		ID        string `json:"kid"`
		Use       string `json:"use"`
		Algorithm string `json:"alg"`
		Curve     string `json:"crv"`
		N, E      number
		X, Y      number
	}
	if err := json.Unmarshal(data, &j); err != nil {
		return key{}, err
	}
	if j.Use != "" && j.Use != "sig" {
		return key{}, errOtherUse
	}
	var public any
	curves := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}
	switch {
	case j.Type == "RSA" && len(j.E) > 0 && len(j.E) <= 4:
		public = &rsa.PublicKey{N: new(big.Int).SetBytes(j.N), E: int(new(big.Int).SetBytes(j.E).Int64())}
	case j.Type == "EC" && curves[j.Curve] != nil:
		curve := curves[j.Curve]
		k, err := ecdsa.ParseUncompressedPublicKey(curve,
			slices.Concat([]byte{4}, j.X.coordinate(curve), j.Y.coordinate(curve)))
		if err != nil {
			return key{}, err
		}
		public = k
	case j.Type == "OKP" && j.Curve == "Ed25519" && len(j.X) == ed25519.PublicKeySize:
		public = ed25519.PublicKey(j.X)
	}
	k, err := newKey(public)
	k.id = j.ID
	if err == nil && j.Algorithm != "" {
		if !slices.Contains(k.algorithms, j.Algorithm) {
			return key{}, errors.New("the algorithm does not match the type of the key")
		}
		if !slices.Contains(edMethods, j.Algorithm) {
			k.algorithms = []string{j.Algorithm}
		}
	}
	return k, err
}
