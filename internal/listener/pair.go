package listener

import (
	"crypto/tls"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// loadPair loads a certificate with its intermediates, and its key.
func loadPair(certFile, keyFile string, log *zap.Logger) (*tls.Certificate, error) {
	cert, err := files.ReadPEM(certFile)
	if err != nil {
		return nil, fmt.Errorf("read certificate: %w", err)
	}
	key, err := files.ReadPEM(keyFile)
	if err != nil {
		return nil, fmt.Errorf("read the certificate's key: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		err = fmt.Errorf("read certificate %s with key %s: %w", certFile, keyFile, err)
		return nil, hint.With(err, "--tls-key-file names the key that the certificate was made for")
	}
	warnOfDates(&pair, certFile, time.Now(), log)
	return &pair, nil
}

// expiryWarning is how long before its expiry a certificate causes a warning. For one that is valid for less than twelve weeks, a
// sixth of its lifetime applies.
const expiryWarning = 14 * 24 * time.Hour

// warnOfDates warns that clients will refuse a certificate, now or soon. It is not an error, since devices without a clock accept
// it.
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
