package listener

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/files"
)

// loadSelfSigned returns a certificate of the node's key for the names, and writes it to the file for clients to trust. An
// existing file is kept if its key and names match. Failure to write it is only logged.
func loadSelfSigned(path string, key *ecdsa.PrivateKey, names []string, log *zap.Logger) (*tls.Certificate, error) {
	der := readCertificate(path)
	if leaf, err := x509.ParseCertificate(der); err == nil && tlsutil.Serves(leaf, key, names) {
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
	}
	der, err := tlsutil.SelfSigned(key, names)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := files.Write(files.File{Path: path, Data: text, Mode: 0o644}); err != nil {
		log.Warn("cannot write self-signed certificate; using it from memory", zap.Error(err))
	} else {
		log.Info("self-signed certificate written", zap.String("file", path), zap.Strings("names", names))
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// readCertificate returns the DER of the certificate in a file, or nil.
func readCertificate(path string) []byte {
	data, err := files.Settings.ReadBytes(path)
	if err != nil {
		return nil
	}
	block, _ := pem.Decode(data)
	if block == nil || block.Type != "CERTIFICATE" {
		return nil
	}
	return block.Bytes
}

// certificateNames returns the names for a certificate: the server name, the hosts of the listen addresses, and the loopback names.
func certificateNames(serverName string, addresses ...string) []string {
	names := []string{serverName}
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if err != nil || host == "" {
			continue
		}
		if ip, err := netip.ParseAddr(host); err == nil {
			if ip.IsUnspecified() {
				continue
			}
			host = ip.Unmap().WithZone("").String()
		}
		names = append(names, host)
	}
	names = append(names, "localhost", "127.0.0.1", "::1")
	return unique(names)
}

// unique removes duplicates and keeps the order.
func unique(names []string) []string {
	var all []string
	for _, name := range names {
		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

// selfSignedFile returns the file name of a node's self-signed certificate.
func selfSignedFile(node int) string { return fmt.Sprintf("key_%d.crt", node) }
