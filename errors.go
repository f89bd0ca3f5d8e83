package foxmq

import (
	"errors"
	"fmt"
	"net"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// Errors that can be told apart with errors.Is.
var (
	// ErrStopped says that the server has stopped. If Run has failed, the error also wraps that of Run.
	ErrStopped = errors.New("foxmq: the server has stopped")
	// ErrRemoved is the end of Run on a node that a change of members has left out. It cannot run again with its key.
	ErrRemoved = membership.ErrRemoved
	// ErrClosed says that the client or the subscription was closed.
	ErrClosed = errors.New("foxmq: closed")
	// ErrUncertain is the end of a publish that was accepted, and of which the program cannot know whether it was or will be
	// ordered: its context ended, or the server did.
	ErrUncertain = errors.New("foxmq: the message may or may not be ordered")
	// ErrPass is what Hooks.Authenticate returns for a client about which others are to decide.
	ErrPass = errors.New("foxmq: this login is for others to decide")
	// ErrNotConnected says that no node has a client with that id.
	ErrNotConnected = errors.New("foxmq: the client is not connected")
)

// ReasonError is a refusal, with the reason code of MQTT 5 that says why, such as 0x87, not authorized, or 0x97, quota exceeded.
// What was refused has had no effect. Find it with errors.As.
type ReasonError struct {
	Code byte
}

// Error implements error.
func (e *ReasonError) Error() string {
	return fmt.Sprintf("foxmq: refused: %s (0x%02X)", mqtt.ReasonCode(e.Code), e.Code)
}

// stopped returns the error of calls to a server whose Run has ended with cause, which is nil after a clean stop.
func stopped(cause error) error {
	if cause == nil {
		return ErrStopped
	}
	return fmt.Errorf("%w: %w", ErrStopped, cause)
}

// dialError is the error of dialing a server that has stopped. It is a net.ErrClosed too, by which MQTT clients know that another
// attempt is of no use.
type dialError struct {
	cause error // of Run; nil after a clean stop
}

func (e *dialError) Error() string   { return stopped(e.cause).Error() }
func (e *dialError) Unwrap() []error { return []error{stopped(e.cause), net.ErrClosed} }

// explain turns an error of the MQTT client into one that programs know.
func explain(err error) error {
	var gone *dialError
	var refused *client.RefusedError
	switch {
	case errors.As(err, &gone):
		return stopped(gone.cause)
	case errors.As(err, &refused) && refused.First > 0:
		return &GapError{First: refused.First}
	case errors.As(err, &refused) && refused.Reason != "":
		return fmt.Errorf("%w: %.300q", &ReasonError{Code: byte(refused.Code)}, refused.Reason)
	case errors.As(err, &refused):
		return &ReasonError{Code: byte(refused.Code)}
	case errors.Is(err, client.ErrUncertain):
		return ErrUncertain
	case errors.Is(err, client.ErrClosed):
		return ErrClosed
	case errors.Is(err, net.ErrClosed): // there is nothing to dial any more
		return ErrStopped
	}
	return err
}
