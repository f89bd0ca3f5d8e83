// Package receipt issues and verifies proofs that a supermajority of the members signed a message's
// position in the stream. docs/reference/receipts.md has the format and the rules.
package receipt

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// Receipt is the chain of hashes from a message to the members' signatures.
type Receipt struct {
	Detached bool // the encoding leaves out the payload; never set if the payload is empty
	Index    uint64
	Entry    leaf.Entry // the entry at Index, with the message as its only item

	Item, Items uint64        // the message's position among the items of the index, and their count
	ItemPath    []merkle.Hash // Merkle path from the message to the root of the entry's items
	Path        []merkle.Hash // Merkle path from the entry's leaf to the root of the stream

	Certificate
}

// Message returns the message.
func (r *Receipt) Message() *leaf.Item { return &r.Entry.Items[0] }

// Certificate holds the votes of a supermajority on a head (index range and root) of the stream's
// Merkle tree.
type Certificate struct {
	Head   leaf.Head
	State  merkle.Hash // digest of the rest of the replicated state, which the votes also cover
	Domain event.Domain
	Round  uint64
	Votes  []event.Vote // exactly as many votes as make a supermajority, sorted by voter
	Links  []Link       // the membership changes that lead from the cluster's first members to the members that voted
}

// Link is a membership change. Domain identifies the epoch in which the old members voted for it;
// their signatures cover Domain.
type Link struct {
	Domain event.Domain
	Change *membership.Change
}

// Topics is the prefix of the topics to which clients subscribe for receipts.
const Topics = "$SYS/receipts/"

const detachedLevel = "/detached"

// Request names the message for which a client wants a receipt.
type Request struct {
	Index    uint64
	Number   uint32 // the message's number among the messages of that index
	Detached bool   // leave the payload out
}

// Topic returns the topic for the request.
func (q Request) Topic() string {
	topic := fmt.Sprintf("%s%d.%d", Topics, q.Index, q.Number)
	if q.Detached {
		topic += detachedLevel
	}
	return topic
}

var errTopic = errors.New("want " + Topics + "INDEX[.NUMBER][" + detachedLevel + "], with an index from 1")

// ParseTopic returns the request in a topic that begins with Topics.
func ParseTopic(topic string) (Request, error) {
	position, detached := strings.CutSuffix(strings.TrimPrefix(topic, Topics), detachedLevel)
	first, second, both := strings.Cut(position, ".")
	index, err := strconv.ParseUint(first, 10, 64)
	number := uint64(0)
	if err == nil && both {
		number, err = strconv.ParseUint(second, 10, 32)
	}
	if err != nil || index == 0 {
		return Request{}, errTopic
	}
	return Request{index, uint32(number), detached}, nil
}
