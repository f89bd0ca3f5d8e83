package mqtt

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
)

// propertyNames has the properties that a client may send, by their names in the specification.
var propertyNames = map[string]propertyID{
	"payload-format-indicator":     propPayloadFormat,
	"message-expiry-interval":      propMessageExpiry,
	"content-type":                 propContentType,
	"response-topic":               propResponseTopic,
	"correlation-data":             propCorrelationData,
	"subscription-identifier":      propSubscriptionID,
	"session-expiry-interval":      propSessionExpiry,
	"authentication-method":        propAuthMethod,
	"authentication-data":          propAuthData,
	"request-problem-information":  propRequestProblemInfo,
	"will-delay-interval":          propWillDelay,
	"request-response-information": propRequestResponseInfo,
	"reason-string":                propReasonString,
	"receive-maximum":              propReceiveMaximum,
	"topic-alias-maximum":          propTopicAliasMaximum,
	"topic-alias":                  propTopicAlias,
	"user-property":                propUserProperty,
	"maximum-packet-size":          propMaximumPacketSize,
}

// scopeNames has the packets to which AppendProperty can add properties, and the will, whose
// properties are in CONNECT.
var scopeNames = map[string]scope{
	"connect":     in(TypeConnect),
	"will":        inWill,
	"publish":     in(TypePublish),
	"subscribe":   in(TypeSubscribe),
	"unsubscribe": in(TypeUnsubscribe),
	"disconnect":  inDisconnect,
}

// AppendProperty appends a property in wire form, for Publish.Forward or a packet's UserProperties.
// The words come from a command line: the packet's name or "will", the property's name, and its
// value. For user-property the value is two words, a name and a value.
func AppendProperty(dst []byte, words ...string) ([]byte, error) {
	if len(words) < 3 {
		return nil, errors.New("want a packet, a property and its value, such as publish content-type text/plain")
	}

	where, known := scopeNames[words[0]]
	if !known {
		return nil, fmt.Errorf("unknown packet %q: want connect, will, publish, subscribe, unsubscribe or disconnect",
			words[0])
	}
	id, known := propertyNames[words[1]]
	if !known || properties[id].where&where == 0 {
		return nil, fmt.Errorf("%s has no property %q", words[0], words[1])
	}
	if want := PropertyValues(words[1]); len(words) != 2+want {
		return nil, fmt.Errorf("%s takes %d values", words[1], want)
	}

	start := len(dst)
	dst = append(dst, byte(id))
	dst, err := appendValue(dst, properties[id].kind, words[2:])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", words[1], err)
	}

	// Decode the property again, to apply the rules for its value.
	d := decoder{rest: dst[start:], version: V5, where: where}
	d.next()
	if d.err != nil {
		return nil, fmt.Errorf("%s: %w", words[1], d.err)
	}
	return dst, nil
}

// PropertyValues returns how many command-line words the value of the named property takes.
func PropertyValues(name string) int {
	if name == "user-property" {
		return 2
	}
	return 1
}

func appendValue(dst []byte, kind propertyKind, words []string) ([]byte, error) {
	kind &= kindMask
	if kind == kindBinary || kind == kindText || kind == kindPair {
		for _, word := range words {
			if len(word) > math.MaxUint16 {
				return nil, errors.New("longer than 65,535 bytes")
			}
			dst = appendBlock(dst, word)
		}
		return dst, nil
	}

	most := map[propertyKind]uint64{
		kindBit:    1,
		kindUint16: math.MaxUint16,
		kindUint32: math.MaxUint32,
		kindVarint: 1<<28 - 1,
	}[kind]
	n, err := strconv.ParseUint(words[0], 10, 32)
	switch {
	case err != nil || n > most:
		return nil, fmt.Errorf("want a number from 0 to %d", most)
	case kind == kindBit:
		return append(dst, byte(n)), nil
	case kind == kindUint16:
		return binary.BigEndian.AppendUint16(dst, uint16(n)), nil
	case kind == kindVarint:
		return appendVarint(dst, uint32(n)), nil
	}
	return binary.BigEndian.AppendUint32(dst, uint32(n)), nil
}
