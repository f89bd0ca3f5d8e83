package sources

import (
	"crypto/tls"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Server has the settings of sources that are databases.
type Server struct {
	Address  string  `toml:"server"` // HOST or HOST:PORT
	Username string  `toml:"username"`
	Password *Secret `toml:"password"` // default: none
	TLS      *bool   `toml:"tls"`      // default: true, unless the server is on this machine and there is no CAFile

	// A PEM file with the CAs that may sign the server's certificate; default: the system's.
	CAFile string `toml:"ca-file"`
}

// endpoint is a server to connect to.
type endpoint struct {
	host     string
	port     uint16
	password string
	tls      *tls.Config // nil: without encryption
}

func (e *endpoint) address() string { return net.JoinHostPort(e.host, strconv.Itoa(int(e.port))) }

// endpoint reads the settings of a database's server. The argument port is the default, for an
// address without one.
func (t *table) endpoint(s *Server, port string) (e endpoint, err error) {
	host, number, err := net.SplitHostPort(s.Address)
	if err != nil {
		host, number = s.Address, port
	}
	parsed, err := strconv.ParseUint(number, 10, 16)
	e.host, e.port = host, uint16(parsed)
	if err != nil || host == "" || strings.ContainsAny(host, "/@[= ") {
		return e, t.fail("server", "want HOST or HOST:PORT")
	}
	if s.Password != nil {
		e.password, err = t.secret(*s.Password)
		if err != nil {
			return e, t.fail("password", "%w", err)
		}
	}
	if s.TLS == nil && s.CAFile == "" && onThisMachine(e.host) || s.TLS != nil && !*s.TLS {
		t.warnUnencrypted(e.host)
		return e, nil
	}
	e.tls, err = t.encryption(t.path(s.CAFile))
	if err == nil {
		e.tls.ServerName = e.host
	}
	return e, err
}

// encryption returns the TLS settings of a client that trusts the CAs in caFile, or the system's
// CAs if caFile is "".
func (t *table) encryption(caFile string) (*tls.Config, error) {
	warn := files.WarnIn(t.log)
	if caFile == "" {
		return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: tlsutil.SystemAuthorities(warn)}, nil
	}

	t.readings = append(t.readings, files.Look(caFile))

	// A reload compares t.origin to notice a changed file. This read comes first, so that a change
	// between the two reads is noticed.
	pem, _ := files.ReadPEM(caFile) // ReadAuthorities reports any error
	t.origin.Write(pem)

	authorities, err := tlsutil.ReadAuthorities(caFile, warn)
	if err != nil {
		return nil, t.fail("ca-file", "%w", err)
	}
	t.lifetimes = tlsutil.AuthorityLifetimes(caFile)
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: authorities}, nil
}

func (t *table) warnUnencrypted(host string) {
	if !onThisMachine(host) {
		t.log.Warn("user source is asked without encryption", zap.String("host", host))
	}
}

func onThisMachine(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return ip.IsLoopback() || host == "localhost"
}
