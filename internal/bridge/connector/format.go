package connector

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// The headers of a Kafka record and the fields of a Redis entry, besides user properties and the ID
// and loop marks (marks.go).
const (
	PayloadField = "payload" // only in Redis

	indexHeader       = "foxmq-index"
	timeHeader        = "foxmq-time"
	eventHeader       = "foxmq-event"
	topicHeader       = "mqtt-topic"
	qosHeader         = "mqtt-qos"
	retainHeader      = "mqtt-retain"
	clientHeader      = "mqtt-client-id"
	expiryHeader      = "mqtt-expiry"
	formatHeader      = "mqtt-payload-format"
	contentTypeHeader = "mqtt-content-type"
	responseHeader    = "mqtt-response-topic"
	correlationHeader = "mqtt-correlation-data"

	// escapePrefix is put before the name of a user property that could be mistaken for one of
	// these headers.
	escapePrefix = "mqtt-user-"
	// encodedMark is a user property whose value names a header that has been percent-encoded.
	encodedMark = "foxmq-encoded"
)

// timeFormat is RFC 3339 with all nine digits of nanoseconds, the same format in which MQTT
// subscribers get the consensus time.
const timeFormat = "2006-01-02T15:04:05.000000000Z"

// Body returns the payload of a message, or a client event as JSON.
func (r *Record) Body(b Bridge) []byte {
	if r.Event != "" {
		return r.JSON(b, r.Topic)
	}
	return r.Payload
}

// Headers calls add for each Kafka header or Redis field that describes the record. The body is not
// among them.
func (r *Record) Headers(cluster string, add func(name, value string)) {
	optional := func(name, value string) {
		if value != "" {
			add(name, value)
		}
	}
	f, via := r.Forwarded(cluster)
	add(IDMark, r.ID.String())
	add(indexHeader, strconv.FormatUint(r.ID.Index, 10))
	add(timeHeader, r.Time.UTC().Format(timeFormat))
	add(ViaMark, via)
	optional(clientHeader, r.ClientID)
	if r.Event != "" {
		add(eventHeader, r.Event)
		return
	}
	add(topicHeader, r.Topic)
	add(qosHeader, strconv.Itoa(int(r.QoS)))
	if r.Retain {
		add(retainHeader, "1")
	}
	if r.HasExpiry {
		add(expiryHeader, strconv.FormatUint(uint64(r.Expiry), 10))
	}
	if f.Text {
		add(formatHeader, "1")
	}
	optional(contentTypeHeader, f.ContentType)
	optional(responseHeader, f.ResponseTopic)
	optional(correlationHeader, string(f.CorrelationData))
	for name, value := range f.UserProperties.All() {
		if name == PayloadField || strings.HasPrefix(name, "mqtt-") || strings.HasPrefix(name, "foxmq-") {
			name = escapePrefix + name
		}
		add(name, value)
	}
}

// SetHeaders is the inverse of Record.Headers. The payload must be set already. Headers that are
// too long for MQTT are skipped.
func (m *Message) SetHeaders(headers iter.Seq2[string, string]) {
	var f mqtt.Forwarded
	for name, value := range headers {
		switch {
		case len(name) > math.MaxUint16 || len(value) > math.MaxUint16:
		case name == correlationHeader:
			f.CorrelationData = []byte(value)
		case isText(name) && isText(value):
			m.setHeader(&f, name, value)
		default:
			name, value = percentEncode(name), percentEncode(value)
			if max(len(name), len(value)) <= math.MaxUint16 {
				m.setHeader(&f, name, value)
				f.UserProperties = f.UserProperties.Add(encodedMark, strings.TrimPrefix(name, escapePrefix))
			}
		}
	}
	m.Properties = f.Append(nil)
}

func (m *Message) setHeader(f *mqtt.Forwarded, name, value string) {
	switch name {
	case indexHeader, timeHeader, clientHeader: // ignored: they describe the message in the cluster that sent it
	case topicHeader:
		m.Topic = value
	case qosHeader:
		if qos, err := strconv.ParseUint(value, 10, 8); err == nil && qos <= 2 {
			m.QoS = byte(qos)
		}
	case retainHeader:
		m.Retain, _ = strconv.ParseBool(value)
	case expiryHeader:
		if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
			m.Expiry, m.HasExpiry = uint32(seconds), true
		}
	case formatHeader:
		f.Text = value == "1" && utf8.Valid(m.Payload)
	case contentTypeHeader:
		f.ContentType = value
	case responseHeader:
		if !strings.ContainsAny(value, "+#") {
			f.ResponseTopic = value
		}
	default:
		f.UserProperties = f.UserProperties.Add(strings.TrimPrefix(name, escapePrefix), value)
	}
}

// FieldsObject returns fields as a JSON object. JSON cannot carry invalid UTF-8, so the name and value
// of such a field are percent-encoded, and the key foxmq-encoded lists these names.
func FieldsObject(fields iter.Seq2[string, string]) []byte {
	o := map[string]string{}
	var encoded []string
	for name, value := range fields {
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			name = strings.ReplaceAll(percentEncode(name), ",", "%2C")
			value = percentEncode(value)
			encoded = append(encoded, name)
		}
		o[name] = value
	}
	if encoded != nil {
		o[encodedMark] = strings.Join(encoded, ",")
	}

	data, _ := json.Marshal(o) // encoding strings cannot fail
	return data
}

// Disallowed reports whether a receiver may treat a string with this character as malformed (MQTT
// 5, section 1.5.4), as Mosquitto does.
func Disallowed(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.Is(unicode.Noncharacter_Code_Point, r)
}

// isText reports whether every MQTT receiver accepts s as a string.
func isText(s string) bool { return utf8.ValidString(s) && !strings.ContainsFunc(s, Disallowed) }

// Text makes a Kafka key or a remote name safe for use in an MQTT topic: it percent-encodes s if an
// MQTT receiver could refuse it.
func Text(s string) string {
	if isText(s) {
		return s
	}
	return percentEncode(s)
}

// percentEncode encodes "%", invalid UTF-8 and Disallowed characters as %XX.
func percentEncode(s string) string {
	var encoded []byte
	for s != "" {
		_, size := utf8.DecodeRuneInString(s)
		if s[0] != '%' && isText(s[:size]) {
			encoded, s = append(encoded, s[:size]...), s[size:]
		} else { // the character's remaining bytes are invalid alone, so the next iterations encode them
			encoded, s = fmt.Appendf(encoded, "%%%02X", s[0]), s[1:]
		}
	}
	return string(encoded)
}

type object = map[string]any

// JSON returns the record as a JSON object with the field names that the EMQX broker uses. A
// message is reported under the given topic.
func (r *Record) JSON(b Bridge, topic string) []byte {
	f, via := r.Forwarded(b.Cluster)
	at := r.Time.UnixMilli()
	o := object{
		"event": r.Event, "id": r.ID.String(), "index": r.ID.Index, "timestamp": at, "via": strings.Split(via, ","),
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
