package receipt

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Topics is the prefix of the topics to which clients subscribe for receipts.
const Topics = "$SYS/receipts/"

const detachedLevel = "/detached"

// Request names the message for which a client wants a receipt.
type Request struct {
	Index    uint64
	Number   uint32 // within the index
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
