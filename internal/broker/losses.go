package broker

import "github.com/foxmq/foxmq/internal/loss"

// Losses returns the node's ledger of acknowledged messages that were dropped.
func (b *Broker) Losses() *loss.Ledger { return &b.counters.losses }
