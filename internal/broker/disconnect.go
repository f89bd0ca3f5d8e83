package broker

import (
	"cmp"
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Errors of Disconnect and EndSession. Put returns ErrLevel, too.
var (
	ErrNotConnected = errors.New("the client is not connected")
	ErrLevel        = errors.New("the cluster's machine level is too low for that: some nodes run an older program")
)

// Disconnect closes a client's connection, on whichever node it is (0x98). It returns when that is ordered and has happened
// here; after the error of ctx it may still happen.
func (b *Broker) Disconnect(ctx context.Context, clientID string) error {
	if err := b.requires((*replica.Machine).Disconnects); err != nil {
		return err
	}
	d, err := b.command(ctx, &replica.Disconnect{ClientID: clientID})
	if err == nil && d.outcome != replica.Applied {
		return ErrNotConnected
	}
	return err
}

// EndSession disconnects a client if it is connected, and deletes its session.
func (b *Broker) EndSession(ctx context.Context, clientID string) error {
	absent := b.Disconnect(ctx, clientID) // once that is applied, this node's state includes everything before this call
	if absent != nil && !errors.Is(absent, ErrNotConnected) {
		return absent
	}
	stored := false
	if err := b.config.State.Do(func(m *replica.Machine) { stored = m.Stored(clientID) }); err != nil || !stored {
		return cmp.Or(err, absent)
	}
	// End the session as its client would: connect with a clean start, then disconnect. The End command must follow even if the
	// caller has given up.
	number := b.numbers.Add(1)
	start := &replica.Connect{Connection: number, ClientID: clientID, Clean: true, Operator: b.hasShares()}
	err := b.config.Stream.Submit(ctx, fair.Key{}, start, replica.Token{})
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := b.command(b.quit, &replica.End{Connection: number})
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// requires returns ErrLevel if the machine's level does not support something yet.
func (b *Broker) requires(supports func(*replica.Machine) bool) error {
	supported := false
	err := b.config.State.Do(func(m *replica.Machine) { supported = supports(m) })
	if err == nil && !supported {
		return ErrLevel
	}
	return err
}
