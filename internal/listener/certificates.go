package listener

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
)

// errNoCertificate is returned if there are neither certificate files nor generated certificates.
var errNoCertificate = errors.New("no certificate")

// Pair names the PEM files of a certificate and its key.
type Pair struct{ CertFile, KeyFile string }

// CertificateConfig configures Certificates.
type CertificateConfig struct {
	Pairs     []Pair        // the first is the default; see chooseAmong
	ChainFile string        // PEM with intermediate certificates that Pairs lack; "": none
	Generated *Generated    // used if there are no Pairs
	Shared    *Certificates // shows its certificate if there is neither

	NodeKey *ecdsa.PrivateKey // the key of a Pair without KeyFile

	// PEM with the authorities for clients' certificates; "": clients are not asked for one.
	AuthoritiesFile string

	RevocationsFile string      // the revocation lists of these authorities; "": none
	RequireLists    bool        // refuse the clients of an authority without a valid list
	Recheck         func()      // called when the authorities and their lists have been reloaded; may be nil
	Log             *zap.Logger // nil: silent
}

// Certificates provides the certificates of the TLS listeners. Run reloads them.
type Certificates struct {
	config  CertificateConfig
	current atomic.Pointer[tls.Config]
	revoked atomic.Pointer[tlsutil.Revoked] // the lists of current
	loaded  atomic.Pointer[loaded]          // describes current
	outcome files.Outcome
	last    files.LastRead
	watcher *files.Watcher
	files   []*files.Watched // only Run uses them once NewCertificates has returned
}

// NewCertificates reads the files.
func NewCertificates(config CertificateConfig) (*Certificates, error) {
	c := &Certificates{config: config, watcher: files.NewWatcher()}
	c.config.Log = cmp.Or(config.Log, zap.NewNop())

	var names []string
	for _, pair := range config.Pairs {
		names = append(names, pair.CertFile, pair.KeyFile)
	}
	for _, file := range append(names, config.ChainFile, config.AuthoritiesFile, config.RevocationsFile) {
		if file != "" {
			watched := files.Watch(file)
			watched.Log = c.config.Log
			c.files = append(c.files, watched)
		}
	}

	c.poll()
	readings := c.look()
	current, pairs, err := c.read()
	if err != nil {
		return nil, err
	}
	c.use(current, pairs, readings)
	return c, nil
}

// TLS returns the configuration of a listener, which always uses the files' present content. If
// AuthoritiesFile is set, clients are asked for certificates. A client that offers ALPN protocols
// must offer one of the given ones, unless none are given.
func (c *Certificates) TLS(protocols ...string) *tls.Config {
	return c.derive(func(config *tls.Config) { config.NextProtos = protocols })
}

// WebTLS returns the configuration of a listener for browsers. It does not ask for client
// certificates: Chromium aborts a WebSocket handshake that asks for one.
func (c *Certificates) WebTLS() *tls.Config {
	return c.derive(func(config *tls.Config) {
		config.ClientAuth = tls.NoClientCert
		config.ClientCAs = nil
		config.SessionTicketsDisabled = false
	})
}

// derive returns a configuration whose handshakes use a copy of the current configuration, modified
// by the given function.
func (c *Certificates) derive(change func(*tls.Config)) *tls.Config {
	type derived struct{ from, config *tls.Config }
	derive := func(from *tls.Config) *derived {
		config := from.Clone()
		change(config)
		return &derived{from, config}
	}
	var last atomic.Pointer[derived] // cached until the files change
	last.Store(derive(c.current.Load()))
	config := last.Load().config.Clone()
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		now, known := c.current.Load(), last.Load()
		if known.from != now {
			known = derive(now)
			last.Store(known)
		}
		return known.config, nil
	}
	return config
}

// Run reloads the files when they change, and on Reload, until ctx ends, which is not an error.
func (c *Certificates) Run(ctx context.Context) error {
	c.watcher.Run(ctx, c.refresh)
	return nil
}

// Reload makes Run reload the files now.
func (c *Certificates) Reload(ctx context.Context) { c.watcher.Reload(ctx) }

// poll reports whether a file has changed or disappeared since the last call.
func (c *Certificates) poll() (changed bool) {
	for _, file := range c.files {
		one, _ := file.Poll()
		changed = changed || one
	}
	return changed
}

// refresh reloads the files if one has changed, and renews the generated certificate if that is
// due. If the files are invalid, the old certificates stay in use. The error is logged once, and
// the files are read again at their next change.
func (c *Certificates) refresh(force bool) {
	renewed := c.config.Generated != nil && c.config.Generated.renew(time.Now())
	reload := c.poll() || c.outcome.Retry() || force && len(c.files) > 0
	if !renewed && !reload {
		return
	}
	readings := c.look()
	current, pairs, err := c.read()
	if err != nil {
		c.refuse(err, readings)
		c.config.Log.Error("certificate not reloaded; the old one stays in force", zap.Error(err))
		return
	}
	c.use(current, pairs, readings)
	if c.config.AuthoritiesFile != "" && c.config.Recheck != nil {
		c.config.Recheck()
	}
	if reload {
		c.config.Log.Info("certificate reloaded", zap.Strings("files", container.Map(c.files, (*files.Watched).Path)))
	}
}

// read builds the TLS configuration from the files. It also returns the content of the pairs.
func (c *Certificates) read() (*tls.Config, []tls.Certificate, error) {
	warn := files.WarnIn(c.config.Log)
	authorities, err := tlsutil.ReadClientAuthorities(c.config.AuthoritiesFile, c.config.RevocationsFile, warn)
	if errors.Is(err, tlsutil.ErrNoCertificate) {
		return nil, nil, fmt.Errorf("%s: no PEM block CERTIFICATE", c.config.AuthoritiesFile)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read authorities: %w", err)
	}
	revoked, err := tlsutil.ReadRevoked(c.config.RevocationsFile, c.config.AuthoritiesFile, warn)
	if err != nil {
		return nil, nil, err
	}

	var pairs []tls.Certificate
	for _, names := range c.config.Pairs {
		pair, err := c.readPair(names)
		if err != nil {
			return nil, nil, err
		}
		pairs = append(pairs, *pair)
	}

	var config *tls.Config
	switch {
	case len(pairs) == 1:
		config = tlsutil.Server(pairs[0], authorities)
	case len(pairs) > 1:
		config = choosing(authorities, func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return chooseAmong(pairs, hello), nil
		})
	case c.config.Generated != nil:
		config = c.config.Generated.tls(authorities)
	case c.config.Shared != nil:
		config = choosing(authorities, func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return choose(c.config.Shared.current.Load(), hello)
		})
	default:
		return nil, nil, errNoCertificate
	}

	c.useLists(config, revoked)
	return config, pairs, nil
}

// useLists puts revocation lists in force, for open connections and for the handshakes of config.
func (c *Certificates) useLists(config *tls.Config, revoked tlsutil.Revoked) {
	c.revoked.Store(&revoked)
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if err := revoked.Check(s); err != nil || !c.config.RequireLists {
			return err
		}
		return revoked.CheckListed(s, time.Now())
	}
}

// readPair reads a certificate with its intermediates, and its key.
func (c *Certificates) readPair(names Pair) (pair *tls.Certificate, err error) {
	const keySetting = "--tls-key-file"
	warn := files.WarnIn(c.config.Log)
	if names.KeyFile == "" {
		pair, err = tlsutil.ReadForNodeKey(names.CertFile, c.config.NodeKey, keySetting, warn)
	} else {
		pair, err = tlsutil.ReadPair(names.CertFile, names.KeyFile, keySetting, warn)
	}
	if err != nil {
		return nil, err
	}

	if c.config.ChainFile != "" {
		issuers, err := tlsutil.ReadIssuers(c.config.ChainFile, pair.Certificate, warn)
		if err != nil {
			return nil, err
		}
		pair.Certificate = append(pair.Certificate, issuers...)
	}

	warnOfDates(pair, names.CertFile, time.Now(), c.config.Log)
	return pair, nil
}

// expiryWarning is how long before its expiry a certificate causes a warning. For a
// certificate that is valid for less than twelve weeks, the warning comes in the last sixth
// of its lifetime instead.
const expiryWarning = 14 * 24 * time.Hour

// warnOfDates warns that clients will refuse a certificate, now or soon. It is not an error, since
// devices without a clock accept such a certificate.
func warnOfDates(pair *tls.Certificate, file string, now time.Time, log *zap.Logger) {
	log = log.With(zap.String("file", file))
	switch leaf := pair.Leaf; {
	case now.After(leaf.NotAfter):
		log.Warn("the certificate has expired, clients will refuse it", zap.Time("expired", leaf.NotAfter))
	case leaf.NotAfter.Sub(now) < min(expiryWarning, leaf.NotAfter.Sub(leaf.NotBefore)/6):
		log.Warn("the certificate expires soon", zap.Time("expires", leaf.NotAfter),
			zap.String("hint", "renew it; the node reads the file again when it changes"))
	case now.Before(leaf.NotBefore):
		log.Warn("the certificate is not valid yet, clients will refuse it", zap.Time("valid_from", leaf.NotBefore))
	}
}
