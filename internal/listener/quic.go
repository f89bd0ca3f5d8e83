package listener

import (
	"crypto/ecdsa"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"math"
	"time"

	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/tlsutil"
)

// openQUIC opens the listener for MQTT over QUIC.
func (s *Set) openQUIC() error {
	reset, err := resetKey(s.cfg.Key)
	if err != nil {
		return err
	}
	config := quic.Config{
		TLS: s.certificates.TLS(quic.Protocol), HandshakeTimeout: s.cfg.ConnectTimeout,
		IdleTimeout: quicIdleTimeout(s.cfg.MaxKeepAlive), ResetKey: reset, Log: s.cfg.Log.Named("mqtt::quic"),
	}
	if s.cfg.TLSUsernameFromCert {
		config.ClientName = tlsutil.ClientName
	}
	if s.quic, err = quic.Listen(s.cfg.QUICAddr, config); err != nil {
		return fmt.Errorf("listen for MQTT clients over QUIC: %w", err)
	}
	s.announce("mqtt::quic", s.quic)
	s.add(s.cfg.Guard.Listen(s.quic, nil))
	return nil
}

// resetKey derives QUIC's stateless reset key from the node's key. With it a restarted node tells clients that their old connections
// are dead.
func resetKey(key *ecdsa.PrivateKey) (*[32]byte, error) {
	secret, err := key.Bytes()
	if err != nil {
		return nil, fmt.Errorf("derive reset key: %w", err)
	}
	derived, err := hkdf.Key(sha256.New, secret, nil, "foxmq mqtt stateless reset", 32)
	if err != nil {
		return nil, fmt.Errorf("derive reset key: %w", err)
	}
	return (*[32]byte)(derived), nil
}

// quicIdleTimeout returns an idle timeout so long that MQTT's keep alive ends a silent connection first. MQTT waits one and a half
// times the keep alive [MQTT-3.1.2-22], and QUIC a minute more.
func quicIdleTimeout(maxKeepAlive time.Duration) time.Duration {
	if maxKeepAlive == 0 { // no cap
		maxKeepAlive = math.MaxUint16 * time.Second
	}
	return maxKeepAlive*3/2 + time.Minute
}
