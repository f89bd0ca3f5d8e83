package cli

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/foxmq/foxmq/internal/util/files"
)

// tls returns the TLS configuration: the certificates to trust, and the client's own.
func (c *Connection) tls() (*tls.Config, error) {
	config := &tls.Config{InsecureSkipVerify: c.settings.Insecure}
	if file := c.login.CAFile; file != "" {
		data, err := files.ReadPEM(file)
		if err != nil {
			return nil, fmt.Errorf("--cafile: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(data) {
			return nil, fmt.Errorf("--cafile: %s has no certificate", file)
		}
	}
	if c.settings.CertFile == "" {
		return config, nil
	}
	cert, err := files.ReadPEM(c.settings.CertFile)
	if err != nil {
		return nil, fmt.Errorf("--cert: %w", err)
	}
	key, err := files.ReadPEM(cmp.Or(c.settings.KeyFile, c.settings.CertFile))
	if err != nil {
		return nil, fmt.Errorf("--key: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("--cert and --key: %w", err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

// secret returns the content of the file if one is named, and otherwise the text.
func secret(text, file string) (string, error) {
	if file == "" {
		return text, nil
	}
	data, err := files.ReadText(file)
	return string(bytes.TrimRight(data, "\r\n")), err
}
