package connector

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Network has the settings that all connectors share.
type Network struct {
	Timeout Duration `toml:"timeout"` // how long to wait for an answer

	// Authorities trusted to sign the server's certificate; default: the system's.
	CAFile string `toml:"ca-file"`

	CertFile   string `toml:"cert-file"`   // the bridge's own certificate
	KeyFile    string `toml:"key-file"`    // the private key for CertFile
	ServerName string `toml:"server-name"` // the name expected in the server's certificate; default: the host
}

// AnswerTimeout returns Timeout, or its default.
func (n *Network) AnswerTimeout() time.Duration { return n.Timeout.Or(30 * time.Second) }

func (n *Network) namesTLS() bool { return n.CAFile+n.CertFile+n.ServerName != "" }

// Encrypts reports whether the servers are reached with TLS. If choice is nil, TLS is used unless
// all servers are on this machine and no TLS setting is given.
func (n *Network) Encrypts(choice *bool, servers ...string) bool {
	if choice != nil {
		return *choice
	}
	return n.namesTLS() || slices.ContainsFunc(servers, func(server string) bool {
		host, _, _ := net.SplitHostPort(Address(server, "1"))
		ip, _ := netip.ParseAddr(host)
		return !ip.IsLoopback() && host != "localhost"
	})
}

// CheckTLS validates the TLS settings.
func (n *Network) CheckTLS(encrypted bool) error {
	return cmp.Or(
		Want((n.CertFile == "") == (n.KeyFile == ""), "cert-file: set both cert-file and key-file, or neither"),
		Want(encrypted || !n.namesTLS(),
			"ca-file, cert-file, server-name: the connection has no TLS; turn it on or remove them"),
		checkFile("ca-file", n.CAFile), checkFile("cert-file", n.CertFile), checkFile("key-file", n.KeyFile),
	)
}

// LoadSecrets reads the certificates (see loadTLS), and the secret of the setting with the
// given key.
func (n *Network) LoadSecrets(dir string, encrypted bool, secret *Secret, key string) (*tls.Config, string, error) {
	encryption, tlsErr := n.loadTLS(dir, encrypted, nil) // see WarnOfCertificates
	text, err := secret.Read(dir, key)
	return encryption, text, cmp.Or(tlsErr, err)
}

// loadTLS reads the certificates. It returns nil for a connection that is not encrypted.
func (n *Network) loadTLS(dir string, encrypted bool, warn files.Warn) (*tls.Config, error) {
	if !encrypted {
		return nil, nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: n.ServerName}
	if n.CAFile == "" {
		c.RootCAs = tlsutil.SystemAuthorities(warn)
	} else {
		var err error
		c.RootCAs, err = tlsutil.ReadAuthorities(filepath.Join(dir, n.CAFile), warn)
		if err != nil {
			return nil, fmt.Errorf("ca-file: %w", err)
		}
	}
	if n.CertFile == "" {
		return c, nil
	}
	pair, err := tlsutil.ReadPair(filepath.Join(dir, n.CertFile), filepath.Join(dir, n.KeyFile), "key-file", warn)
	if err != nil {
		return nil, fmt.Errorf("cert-file, key-file: %w", err)
	}
	c.Certificates = []tls.Certificate{*pair}
	return c, nil
}

// WarnOfCertificates logs the unused blocks in the PEM files that settings name. Settings.Load does
// not, because it runs before each attempt to connect.
func WarnOfCertificates(dir string, s Settings, encrypted bool, log *zap.Logger) {
	named := Security(s)
	n := Network{CAFile: named["ca-file"], CertFile: named["cert-file"], KeyFile: named["key-file"]}
	_, _ = n.loadTLS(dir, encrypted, files.WarnIn(log)) // Settings.Load reports any error
}

// Lifetimes returns those of the certificates that settings name. It skips files that cannot be read.
func Lifetimes(dir string, s Settings) (all []tlsutil.Lifetime) {
	named := Security(s)
	if named["ca-file"] != "" {
		all = tlsutil.AuthorityLifetimes(filepath.Join(dir, named["ca-file"]))
	}
	if named["cert-file"] == "" {
		return all
	}

	file := filepath.Join(dir, named["cert-file"])
	if pair, err := tlsutil.ReadPair(file, filepath.Join(dir, named["key-file"]), "key-file", nil); err == nil {
		all = append(all, tlsutil.ChainLifetimes(file, pair.Certificate)...)
	}
	return all
}

// Address completes HOST or HOST:PORT with a default port. It returns "" for anything else.
func Address(server, defaultPort string) string {
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		host, port = strings.Trim(server, "[]"), defaultPort
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil || host == "" || strings.ContainsAny(host, "/@, ") {
		return ""
	}
	return net.JoinHostPort(host, port)
}

// Dialer returns a function that opens connections which check the lease (see Guard). They use TLS
// unless encryption is nil.
func (n *Network) Dialer(
	lease Lease, encryption *tls.Config,
) func(ctx context.Context, network, addr string) (net.Conn, error) {
	how := "connect"
	if encryption != nil {
		how = "connect with TLS"
	}

	timeout := n.AnswerTimeout()
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		conn, err := platform.From(ctx).DialContext(ctx, network, addr)
		if err == nil && encryption != nil {
			conn, err = handshake(ctx, conn, addr, encryption.Clone())
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", how, err)
		}
		return lease.Guard(conn), nil
	}
}

// handshake starts TLS as a client of the server at addr. After an error the connection is closed.
func handshake(ctx context.Context, plain net.Conn, addr string, config *tls.Config) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(addr)
	config.ServerName = cmp.Or(config.ServerName, host)
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	return conn, nil
}

// Guard returns a connection that checks the lease before each write. The check is at the socket,
// since the buffers and retries of a client library would otherwise send old data when a frozen
// node wakes up.
func (l Lease) Guard(conn net.Conn) net.Conn { return &guarded{conn, l} }

type guarded struct {
	net.Conn
	lease Lease
}

func (g *guarded) Write(p []byte) (int, error) {
	if !g.lease() {
		return 0, ErrLease
	}
	return g.Conn.Write(p)
}
