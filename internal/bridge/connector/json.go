package connector

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/mqtt"
)

type object = map[string]any

// JSON returns the record as an object with EMQX's field names. A message is reported under the given topic.
func (r *Record) JSON(b Bridge, topic string) []byte {
	f, via := r.Forwarded(b.Cluster)
	at := r.Time.UnixMilli()
	o := object{
		"event": r.Event, "id": r.Place.String(), "index": r.Place.Index, "timestamp": at, "via": strings.Split(via, ","),
		"node": r.Node, "clientid": r.ClientID, "username": r.Username, "metadata": object{"rule_id": b.Name},
	}
	switch r.Event {
	case "":
		o["event"], o["publish_received_at"] = "message.publish", at
		o["topic"], o["qos"], o["flags"] = topic, r.QoS, object{"retain": r.Retain, "dup": false}
		o["payload"], o["payload_encoding"] = encode(r.Payload)
		o["pub_props"] = r.propertiesObject(&f)
	case Connected:
		o["connected_at"] = at
	case Disconnected:
		o["disconnected_at"], o["reason"] = at, r.Reason
	}
	data, _ := json.Marshal(o) // none of these types can fail
	return data
}

func (r *Record) propertiesObject(f *mqtt.Forwarded) object {
	last := object{}
	var pairs []object
	for name, value := range f.UserProperties.All() {
		last[name] = value
		pairs = append(pairs, object{"key": name, "value": value})
	}
	o := object{"User-Property": last}
	if pairs != nil {
		o["User-Property-Pairs"] = pairs
	}
	if f.Text {
		o["Payload-Format-Indicator"] = 1
	}
	if r.HasExpiry {
		o["Message-Expiry-Interval"] = r.Expiry
	}
	if f.ContentType != "" {
		o["Content-Type"] = f.ContentType
	}
	if f.ResponseTopic != "" {
		o["Response-Topic"] = f.ResponseTopic
	}
	if f.CorrelationData != nil {
		o["Correlation-Data"], o["Correlation-Data-Encoding"] = encode(f.CorrelationData)
	}
	return o
}

// encode returns bytes as text that JSON can carry.
func encode(data []byte) (text, encoding string) {
	if utf8.Valid(data) {
		return string(data), "plain"
	}
	return base64.StdEncoding.EncodeToString(data), "base64"
}
