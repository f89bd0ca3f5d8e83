package client

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

const (
	// resumeProperty carries the key with which a holder can get its vacant name back.
	resumeProperty = "foxmq-resume"

	// handOverTimeout limits HandOver. With several servers, each gets half of it at most.
	handOverTimeout = 5 * time.Second
)

// Resume gets a lost claim back on a new connection: at once while its name is vacant, and otherwise
// by waiting in line. Call Release on the lost claim only afterwards, since closing its connection
// could pass the name on. If Resume succeeds, HandOver must not be called on the lost claim.
func (c *Claim) Resume(ctx context.Context) (next *Claim, err error) {
	// Two processes with one chosen id would disconnect each other for ever.
	if lost := c.conn.Err(); hasCode(lost, mqtt.SessionTakenOver) && c.config.NewID == nil {
		return nil, lost
	}

	config := c.resumeConfig()
	err = config.attempt(ctx, func() (bool, error) {
		next = &Claim{claimant: c.claimant}
		_, err := next.acquire(ctx, func() {})
		err = c.excuseTakeover(err)
		return !config.isPermanent(err, false), err
	})
	if err != nil {
		return nil, err
	}
	return next, nil
}

// resumeConfig returns the parameters for connecting after the claim was lost.
func (c *Claim) resumeConfig() DialConfig {
	config := c.config
	config.NewID = nil // only the same client id can resume
	if c.severalServers {
		config.retries(context.Cause(c.Context), true) // the server that has lost the claim comes last
	}
	return config
}

// HandOver passes a lost claim to the next in line, who would otherwise wait for its lease to end.
// It resumes the claim on a new connection and releases it. Call it after Release, and only when
// the work has stopped. If no server answers within handOverTimeout, the lease ends as usual.
func (c *Claim) HandOver() {
	mayResume := c.conn.level() >= resumeLevel || c.config.SideID != nil // the level may have risen since
	if c.released || !mayResume || c.mayHaveTwin() {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()

	config := c.resumeConfig()
	config.Options.Will = nil

	_ = config.attempt(ctx, func() (reached bool, err error) {
		err = c.resumeAndRelease(ctx, &config)
		return !config.isPermanent(err, false), err // go round the servers, but accept a refusal
	})
}

// mayHaveTwin reports whether another process with the same client id has connected, or could hold
// the name by now. A new connection would disconnect that process.
func (c *Claim) mayHaveTwin() bool {
	if c.config.NewID != nil {
		return false
	}

	lease := 2 * c.conn.interval()
	if own, err := time.ParseDuration(c.properties.Get("foxmq-lease")); err == nil {
		lease = min(lease, own)
	}
	return hasCode(c.conn.Err(), mqtt.SessionTakenOver) || time.Since(c.confirmed) > lease
}

func (c *Claim) resumeAndRelease(ctx context.Context, config *DialConfig) error {
	if c.severalServers {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, handOverTimeout/2)
		defer cancel()
	}

	conn, err := config.connect(ctx, &config.Options)
	if err != nil {
		return err
	}
	defer conn.leave()
	if conn.level() < resumeLevel {
		return nil
	}

	// Nothing works under this connection, so nobody need wait if it is lost too.
	properties := mqtt.UserProperties(nil).
		Add(resumeProperty, c.properties.Get(resumeProperty)).
		Add("foxmq-lease", "1ms")
	if err := c.subscribe(ctx, conn, properties); err != nil {
		return err
	}
	return conn.Unsubscribe(ctx, c.filter)
}
