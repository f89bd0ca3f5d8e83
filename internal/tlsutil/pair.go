package tlsutil

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

var keyTypes = []string{"PRIVATE KEY", "EC PRIVATE KEY", "RSA PRIVATE KEY", "ECDSA PRIVATE KEY", "ED25519 PRIVATE KEY"}

const keyRemedy = "%s names the key that the certificate was made for"

// ReadPair reads a certificate with its intermediates, and its key. They may share a file. Hints
// name keySetting as the setting for keyFile.
func ReadPair(certFile, keyFile, keySetting string, warn files.Warn) (*tls.Certificate, error) {
	certificates, err := files.ReadBlocks(certFile)
	if err != nil {
		return nil, fmt.Errorf("read certificate: %w", err)
	}
	keys, err := files.ReadBlocks(keyFile)
	if err != nil {
		return nil, fmt.Errorf("read the certificate's key: %w", err)
	}
	if certFile == keyFile {
		isCertificate := func(b files.Block) bool { return slices.Contains(certificateTypes, b.Type) }
		keys = slices.DeleteFunc(keys, isCertificate)
		certificates = slices.DeleteFunc(certificates, func(b files.Block) bool { return !isCertificate(b) })
	}

	chain, err := encodeChain(certificates, certFile, warn)
	if err != nil {
		return nil, err
	}

	key, ok := keys.First(warn, keyTypes...)
	if !ok {
		err := fmt.Errorf("read the certificate's key: %s has no PEM block PRIVATE KEY", keyFile)
		return nil, hint.With(err, keyRemedy, keySetting)
	}
	pair, err := tls.X509KeyPair(chain, pem.EncodeToMemory(&pem.Block{Type: key.Type, Bytes: key.Bytes}))
	if err != nil {
		err = fmt.Errorf("read certificate %s with key %s: %w", certFile, keyFile, err)
		return nil, hint.With(err, keyRemedy, keySetting)
	}
	return &pair, nil
}

// ReadForNodeKey is ReadPair for a certificate of the node's own key, which need not be in a file. The
// key is nil if the node has yet to make it.
func ReadForNodeKey(
	certFile string, key *ecdsa.PrivateKey, keySetting string, warn files.Warn,
) (*tls.Certificate, error) {
	certificates, err := files.ReadBlocks(certFile)
	if err != nil {
		return nil, fmt.Errorf("read certificate: %w", err)
	}
	chain, err := encodeChain(certificates, certFile, warn)
	if err != nil {
		return nil, err
	}

	if key == nil {
		return nil, hint.With(fmt.Errorf("read certificate %s: it has no key", certFile), keyRemedy, keySetting)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode the node's key: %w", err)
	}
	pair, err := tls.X509KeyPair(chain, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	if err != nil {
		err = fmt.Errorf("read certificate %s with the node's key: %w", certFile, err)
		return nil, hint.With(err, keyRemedy, keySetting)
	}
	return &pair, nil
}

// encodeChain returns the certificates among a file's blocks, as plain PEM.
func encodeChain(certificates files.Blocks, certFile string, warn files.Warn) (chain []byte, err error) {
	for _, b := range certificates.All(warn, certificateTypes...) {
		der, _, err := splitCertificate(b) // whom to trust is for the other side to decide
		if err != nil {
			return nil, err
		}
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	if chain == nil {
		return nil, fmt.Errorf("read certificate: %s has %w", certFile, ErrNoCertificate)
	}
	return chain, nil
}
