package bridge

import (
	"context"
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// errNewSecrets ends a connection as a pause does: it is no failure.
var errNewSecrets = fmt.Errorf("%w to read its secrets again", errPaused)

// whileSecretsStay returns a context that ends when the files of the bridge's secrets or certificates have changed. Files that cannot
// be used, such as a certificate whose key has not been written yet, leave the connection alone.
func (o *owner) whileSecretsStay(ctx context.Context) (context.Context, func()) {
	ctx, end := context.WithCancelCause(ctx)
	loaded := connector.Fingerprint(o.cfg.SecretsDir, o.plan.Side)
	go func() {
		for sleep(ctx, time.Second) {
			if connector.Fingerprint(o.cfg.SecretsDir, o.plan.Side) != loaded && o.fitness() == nil {
				o.log.Info("bridge's secrets have changed; connecting again")
				end(errNewSecrets)
			}
		}
	}()
	return ctx, func() { end(nil) }
}
