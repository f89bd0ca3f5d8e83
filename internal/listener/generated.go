package listener

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
)

// renewCheckEvery is how often Generated checks whether its certificate needs to be renewed.
const renewCheckEvery = time.Minute

// GeneratedConfig configures Generated.
type GeneratedConfig struct {
	Dir  string // directory of the certificate files
	Node int    // the node's member number
	Key  *ecdsa.PrivateKey

	// Key is not from a file, so Dir may be temporary: use a self-signed certificate and create
	// no authority.
	NoFile bool

	Names []string // host names and IP addresses

	// Add the machine's current IP addresses to the certificate, because a listener is bound to all
	// of them.
	Machine bool

	Saves *files.Retrier // may be nil
	Log   *zap.Logger
}

// Generated makes the certificates of a node that was given none. The node's own certificate
// authority signs them. Its key is in authority_N.pem, where N is the member number, and its
// certificate is in key_N.crt, the file that clients are given to trust.
//
// Earlier releases used a self-signed certificate, and wrote it to key_N.crt. Clients that trust
// that file accept no other certificate. So a node whose key_N.crt has such a certificate keeps
// using it, except for clients that ask for a name that the certificate lacks.
type Generated struct {
	config     GeneratedConfig
	authority  *tlsutil.Authority // nil: there is only the self-signed certificate
	selfSigned *tls.Certificate   // nil: key_N.crt has no self-signed certificate
	issued     *tls.Certificate   // signed by the authority
	checked    time.Time          // when the issued certificate was last checked for renewal
}

// NewGenerated reads the certificate files, and writes those that are missing.
func NewGenerated(config GeneratedConfig) (*Generated, error) {
	o := &Generated{config: config, checked: time.Now()}
	path := filepath.Join(config.Dir, selfSignedFile(config.Node))
	var err error
	if !config.NoFile {
		o.authority, err = loadAuthority(config)
		if err != nil {
			return nil, err
		}
	}
	if o.authority == nil {
		o.selfSigned, err = loadSelfSigned(path, config)
		return o, err
	}
	trusted := [][]byte{o.authority.Certificate.Raw}
	der := readCertificate(path)
	if leaf, err := x509.ParseCertificate(der); err == nil && tlsutil.Serves(leaf, config.Key, nil) {
		o.selfSigned = &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: config.Key, Leaf: leaf}
		trusted = [][]byte{der, o.authority.Certificate.Raw}
	}
	publish(path, trusted, config)
	publish(filepath.Join(config.Dir, authorityFile(config.Node)), trusted[len(trusted)-1:], config)
	o.issued, err = o.authority.Issue(config.Key, o.names(), o.checked)
	if err != nil {
		return nil, err
	}
	return o, nil
}

// loadAuthority reads the authority's key, or creates it. It returns nil if the key cannot
// be written.
func loadAuthority(config GeneratedConfig) (*tlsutil.Authority, error) {
	path := filepath.Join(config.Dir, authorityKeyFile(config.Node))
	blocks, err := files.ReadBlocks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return makeAuthority(path, config)
	}
	if err != nil {
		return nil, fmt.Errorf("read the authority's key: %w", err)
	}
	block, ok := blocks.First(files.WarnIn(config.Log), "PRIVATE KEY")
	if !ok {
		return nil, fmt.Errorf(
			"%s: no PEM block PRIVATE KEY; remove the file, and it is derived again from the node's key", path)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s: not an ECDSA key", path)
	}
	return tlsutil.NewAuthority(key)
}

func makeAuthority(path string, config GeneratedConfig) (*tlsutil.Authority, error) {
	key, err := tlsutil.DeriveAuthorityKey(config.Key)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("make authority: %w", err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	if err := files.Write(files.File{Path: path, Data: text, Mode: 0o600}); err != nil {
		config.Log.Warn("cannot write authority's key; using only a self-signed certificate", zap.Error(err))
		return nil, nil
	}
	return tlsutil.NewAuthority(key)
}

// publish writes certificates to a file for clients to trust, unless the file already has them.
// Failure is only logged.
func publish(path string, certificates [][]byte, config GeneratedConfig) {
	log := config.Log

	var text []byte
	for _, der := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	if present, err := files.SettingsLimit.ReadBytes(path); err == nil && bytes.Equal(present, text) {
		return
	}
	if err := config.Saves.Write(files.File{Path: path, Data: text, Mode: 0o644}); err != nil {
		log.Warn("cannot write certificate for clients to trust", zap.Error(err))
		return
	}
	log.Info("self-signed certificate written", zap.String("file", path))
}

// names returns the names for the issued certificate.
func (g *Generated) names() []string {
	names := slices.Clone(g.config.Names)
	if g.config.Machine {
		names = append(names, machineAddresses()...)
	}
	return unique(names)
}

// machineAddresses returns the IP addresses at which other hosts can reach this one, sorted.
func machineAddresses() []string {
	// A machine with many containers has thousands of addresses, and clients read the certificate
	// at each handshake.
	const most = 64
	found, _ := net.InterfaceAddrs() // on an error there are none
	var all []netip.Addr
	for _, addr := range found {
		if prefix, err := netip.ParsePrefix(addr.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			all = append(all, prefix.Addr().Unmap())
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return container.Map(all[:min(len(all), most)], netip.Addr.String)
}

// renew issues a new certificate if the old one is due for renewal or the machine's addresses have
// changed, and reports whether it did.
func (g *Generated) renew(now time.Time) bool {
	if since := now.Sub(g.checked); g.authority == nil || since >= 0 && since < renewCheckEvery {
		return false
	}
	g.checked = now
	issued, err := g.authority.Issue(g.config.Key, g.names(), now)
	if err != nil {
		g.config.Log.Error("certificate not renewed; the old one stays in force", zap.Error(err))
		return false
	}
	if bytes.Equal(issued.Certificate[0], g.issued.Certificate[0]) {
		return false
	}
	g.issued = issued
	g.config.Log.Info("certificate renewed", zap.Time("valid_until", issued.Leaf.NotAfter))
	return true
}

// tls returns the TLS configuration with the present certificates.
func (g *Generated) tls(authorities *x509.CertPool) *tls.Config {
	selfSigned := g.selfSigned
	issued := g.issued
	names := g.config.Names
	if selfSigned == nil || issued == nil {
		return tlsutil.Server(*cmp.Or(selfSigned, issued), authorities)
	}
	return choosing(authorities, func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		name := requestedName(hello)
		given := slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
		if given && !tlsutil.Serves(selfSigned.Leaf, g.config.Key, []string{name}) {
			return issued, nil
		}
		return selfSigned, nil
	})
}

// requestedName returns the server name that a client asks for. A client that connects to an IP
// address sends none, so the connection's local address is used.
func requestedName(hello *tls.ClientHelloInfo) string {
	if hello.ServerName != "" || hello.Conn == nil {
		return hello.ServerName
	}
	addr, err := netip.ParseAddrPort(hello.Conn.LocalAddr().String())
	if err != nil { // a Unix socket
		return ""
	}
	return addr.Addr().Unmap().WithZone("").String()
}

// authorityKeyFile returns the name of the file with the key of a node's authority.
func authorityKeyFile(node int) string { return fmt.Sprintf("authority_%d.pem", node) }

// authorityFile returns the name of the file with the certificate of a node's authority.
func authorityFile(node int) string { return fmt.Sprintf("authority_%d.crt", node) }

// loadSelfSigned returns a certificate of the node's key for the names, and writes it to the file
// for clients to trust. An existing file is kept if its key and names match. Failure to write it is
// only logged.
func loadSelfSigned(path string, config GeneratedConfig) (*tls.Certificate, error) {
	key, names, log := config.Key, config.Names, config.Log
	der := readCertificate(path)
	if leaf, err := x509.ParseCertificate(der); err == nil && tlsutil.Serves(leaf, key, names) {
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
	}
	der, err := tlsutil.SelfSigned(key, names)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := config.Saves.Write(files.File{Path: path, Data: text, Mode: 0o644}); err != nil {
		log.Warn("cannot write self-signed certificate; using it from memory", zap.Error(err))
	} else {
		log.Info("self-signed certificate written", zap.String("file", path), zap.Strings("names", names))
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// readCertificate returns the DER of the first certificate in a file that the node writes, or nil.
func readCertificate(path string) []byte {
	blocks, _ := files.ReadBlocks(path) // the caller replaces a file that is of no use
	block, _ := blocks.First(nil, "CERTIFICATE")
	return block.Bytes
}

// certificateNames returns the names for a certificate: the server name, the hosts of the listen
// addresses, and the loopback names.
func certificateNames(serverName string, addresses ...string) []string {
	names := []string{serverName}
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if err != nil || bindsAll(address) {
			continue
		}
		if ip, err := netip.ParseAddr(host); err == nil {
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

func selfSignedFile(node int) string { return fmt.Sprintf("key_%d.crt", node) }
