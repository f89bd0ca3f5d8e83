package trace

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Bounds on a Spec.
const (
	maxSeconds  = 3600
	maxMessages = 500
	maxPayload  = 1024
	maxSelector = 4096 // bytes of a client id or filter
)

var validName = regexp.MustCompile(`^[\w-]{1,64}$`)

// Check fills in the defaults and reports the first mistake.
func (s *Spec) Check() error {
	s.Name = cmp.Or(s.Name, strings.ToLower(rand.Text()[:8]))
	s.Seconds = cmp.Or(s.Seconds, 600)
	s.MaxMessages = cmp.Or(s.MaxMessages, 100)
	s.PayloadEncode = cmp.Or(s.PayloadEncode, "hidden")
	s.PayloadLimit = cmp.Or(s.PayloadLimit, maxPayload)

	selector, known := map[string]string{"clientid": s.ClientID, "topic": s.Topic, "ip_address": s.IPAddress}[s.Type]
	switch {
	case !validName.MatchString(s.Name):
		return errors.New("name: want up to 64 letters, digits, - and _")
	case !known:
		return errors.New("type: want clientid, topic or ip_address")
	case selector == "":
		return fmt.Errorf("%s: it is missing; say what to trace", s.Type)
	case len(selector) > maxSelector:
		return fmt.Errorf("%s: it has %d bytes; want at most %d", s.Type, len(selector), maxSelector)
	case selector != s.ClientID+s.Topic+s.IPAddress:
		return errors.New("want only one of clientid, topic and ip_address")
	case s.Topic != "" && !topic.ValidFilter(s.Topic):
		return errors.New("topic: want a filter such as sensors/+/temperature or sensors/#")
	case strings.HasPrefix(s.Topic, topic.SharePrefix):
		return errors.New("topic: a trace selects messages by their topic; leave out $share/GROUP/")
	case s.IPAddress != "" && !Network(s.IPAddress).IsValid():
		return errors.New("ip_address: want an address such as 10.1.2.3, or a network such as 10.0.0.0/8")
	case s.Seconds < 0 || s.Seconds > maxSeconds:
		return fmt.Errorf("seconds: want 1 to %d", maxSeconds)
	case s.MaxMessages < 0 || s.MaxMessages > maxMessages:
		return fmt.Errorf("max_messages: want 1 to %d", maxMessages)
	case s.PayloadEncode != "hidden" && !s.showsPayloads():
		return errors.New("payload_encode: want hidden, text or hex")
	case s.PayloadLimit < 0 || s.PayloadLimit > maxPayload:
		return fmt.Errorf("payload_limit: want 1 to %d", maxPayload)
	}
	return nil
}

// Network returns an IP address or a network as a prefix, or the zero prefix if the text is empty
// or invalid.
func Network(text string) netip.Prefix {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen())
	}
	network, _ := netip.ParsePrefix(text)
	return network
}

func (s *Spec) showsPayloads() bool { return s.PayloadEncode == "text" || s.PayloadEncode == "hex" }

// encode returns a payload as the trace shows it: cut to PayloadLimit, as text or hex, or "" if
// payloads are hidden.
func (s *Spec) encode(payload []byte) string {
	payload = payload[:min(len(payload), s.PayloadLimit)]
	switch s.PayloadEncode {
	case "text":
		return strings.ToValidUTF8(string(payload), "\uFFFD")
	case "hex":
		return hex.EncodeToString(payload)
	}
	return ""
}
