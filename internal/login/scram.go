package login

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
)

// SCRAM runs a step of SCRAM-SHA-256 for a user of users.toml or of the cluster.
func (l *Logins) SCRAM(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	if exchange, begun := a.State.(*users.SCRAM); begun {
		return l.checkProof(ctx, a, exchange)
	}
	return nil, l.challenge(a)
}

// challenge answers the client's first message. It returns broker.ErrContinue if a.Reply is to be sent.
func (l *Logins) challenge(a *broker.Attempt) error {
	exchange, challenge, err := l.Local.BeginSCRAM(a.Data, l.Cluster.Hash)
	if err != nil {
		return &mqtt.Error{
			Code:   mqtt.BadUserNameOrPassword,
			Detail: "want SCRAM's first message, without channel binding",
		}
	}

	a.User = exchange.User
	a.Reply = challenge
	a.State = exchange
	if exchange.Hash == nil && l.Silent() {
		return users.ErrWrong // a challenge would show anybody that a broker is here
	}
	return broker.ErrContinue
}

// checkProof checks the client's answer to the challenge, and puts the server's signature into a.Reply.
func (l *Logins) checkProof(ctx context.Context, a *broker.Attempt, exchange *users.SCRAM) (*broker.Grant, error) {
	login, signature, err := exchange.Finish(ctx, a.Address, a.Data)
	if exchange.Hash == nil && errors.Is(err, users.ErrWrong) {
		return nil, &mqtt.Error{
			Code:   mqtt.BadUserNameOrPassword,
			Detail: "the user is unknown, or its password was set without --scram",
		}
	}

	// The login stands only for a user of users.toml.
	a.Reply = signature
	if err != nil || login.Stands() {
		return &broker.Grant{Login: login}, err
	}

	if l.Local.Knows(exchange.User) {
		return nil, users.ErrWrong // the password has changed since the challenge
	}
	account, err := l.Cluster.Proven(exchange.User, exchange.Hash)
	return &broker.Grant{Account: account}, err
}
