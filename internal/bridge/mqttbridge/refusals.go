package mqttbridge

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

var (
	// final are the reason codes of a PUBACK that another try does not change.
	final = []mqtt.ReasonCode{mqtt.NotAuthorized, mqtt.TopicNameInvalid, mqtt.PacketTooLarge, mqtt.PayloadFormatInvalid}
	// fatal are those of a DISCONNECT that blame a message.
	fatal = []mqtt.ReasonCode{mqtt.MalformedPacket, mqtt.ProtocolError, mqtt.TopicNameInvalid, mqtt.PacketTooLarge, mqtt.PayloadFormatInvalid}
)

// refusalOf returns a *side.Refusal if the broker has answered with one of the codes, and otherwise nil.
func refusalOf(err error, codes []mqtt.ReasonCode) error {
	if refusal, ok := errors.AsType[*client.RefusedError](err); ok && slices.Contains(codes, refusal.Code) {
		return &connector.Refusal{Reason: refusal.Code.String()}
	}
	return nil
}

// check refuses a message for which the broker would close the connection at every attempt.
func check(p *mqtt.Publish) error {
	if !topic.ValidName(p.Topic) {
		return &connector.Refusal{Reason: fmt.Sprintf("%.60q is not a topic name", p.Topic)}
	}
	f, _ := mqtt.ParseForward(p.Forward) // the bridge has encoded them
	texts := []string{p.Topic, f.ContentType, f.ResponseTopic}
	for name, value := range f.UserProperties.All() {
		texts = append(texts, name, value)
	}
	for _, text := range texts {
		if strings.ContainsFunc(text, connector.Disallowed) {
			return &connector.Refusal{Reason: fmt.Sprintf("%.60q has a control character or a noncharacter", text)}
		}
	}
	return nil
}
