package envelope

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// maxUserProperties is how many user properties fit into MaxSize: each takes at least 5 bytes.
const maxUserProperties = MaxSize / 5

// Parse reads an envelope. An error names the field, such as messages[2].topic, counting from 0.
// As in the HTTP API, a field that is null counts as absent. The result does not refer to payload.
func Parse(payload []byte) (*Envelope, error) {
	text := bytes.TrimPrefix(payload, []byte("\ufeff"))
	switch {
	case len(text) > MaxText:
		return nil, errText
	case len(bytes.TrimSpace(text)) == 0:
		return nil, errors.New(`the payload is empty: want JSON such as {"messages": [{"topic": "a"}]}`)
	case !utf8.Valid(text): // the decoder would change such bytes silently
		return nil, errors.New("want JSON in UTF-8; binary payloads need payload_encoding base64")
	case hasLoneSurrogate(text): // and these escapes
		return nil, errors.New(`want JSON in UTF-8; a \u escape is half of a surrogate pair`)
	}

	p := parser{decoder: json.NewDecoder(bytes.NewReader(text))}
	p.decoder.UseNumber()
	if err := p.object("", p.field); err != nil {
		return nil, err
	}
	if _, err := p.decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("trailing data after the JSON object")
	}
	if err := p.envelope.check(); err != nil {
		return nil, err
	}
	return &p.envelope, nil
}

// parser reads token by token. json.Unmarshal would accept a repeated field and so drop conditions
// or messages, and would allocate a list before its length is known.
type parser struct {
	decoder        *json.Decoder
	envelope       Envelope
	userProperties int // of all messages so far
}

// field reads the value of one of the envelope's fields.
func (p *parser) field(path, name string) error {
	switch name {
	case "if":
		return p.list(path, MaxConditions, errConditions, p.condition)
	case "once":
		return p.value(path, &p.envelope.Once, "a string")
	case "reply":
		return p.value(path, &p.envelope.Reply, "true or false")
	case "messages":
		return p.list(path, MaxMessages, errMessages, p.message)
	default:
		return unknownField(path, name, "want if, once, reply or messages")
	}
}

func (p *parser) condition(path string) error {
	var condition string
	err := p.value(path, &condition, "a string")
	p.envelope.If = append(p.envelope.If, condition)
	return err
}

func (p *parser) message(path string) error {
	var j JSONMessage
	err := p.object(path, func(path, name string) error {
		switch name {
		case "topic":
			return p.value(path, &j.Topic, "a string")
		case "payload":
			return p.value(path, &j.Payload, "a string")
		case "payload_encoding":
			return p.value(path, &j.Encoding, "plain or base64")
		case "retain":
			return p.value(path, &j.Retain, "true or false")
		case "properties":
			return p.properties(path, &j.Properties)
		case "if", "once", "reply":
			return fmt.Errorf("%s: it applies to all messages, so put it beside messages", path)
		default:
			return unknownField(path, name, "want topic, payload, payload_encoding, retain or properties")
		}
	})
	if err != nil {
		return err
	}

	m, err := j.Decode()
	if err != nil {
		return fmt.Errorf("%s.%w", path, err)
	}
	p.envelope.Messages = append(p.envelope.Messages, m)
	return nil
}

func (p *parser) properties(path string, into *Properties) error {
	return p.object(path, func(path, name string) error {
		switch name {
		case "payload_format_indicator":
			return p.value(path, &into.PayloadFormat, "0 or 1")
		case "message_expiry_interval":
			return p.value(path, &into.Expiry, "whole seconds, at most 4294967295")
		case "content_type":
			return p.value(path, &into.ContentType, "a string")
		case "response_topic":
			return p.value(path, &into.ResponseTopic, "a string")
		case "correlation_data":
			return p.value(path, &into.Correlation, "a string")
		case "correlation_data_base64":
			return p.value(path, &into.BinaryCorrelation, "base64 with padding")
		case "user_properties":
			into.User = map[string]string{}
			return p.user(path, into.User)
		default:
			return fmt.Errorf("%s: unknown property; your own belong in user_properties", path)
		}
	})
}

func (p *parser) user(path string, into map[string]string) error {
	return p.object(path, func(path, name string) error {
		p.userProperties++
		if p.userProperties > maxUserProperties {
			return errSize
		}

		var value string
		err := p.value(path, &value, "a string")
		into[name] = value
		return err
	})
}

// unknownField explains the fields of a single publish that an envelope lacks. For any other name it
// gives the advice.
func unknownField(path, name, advice string) error {
	switch name {
	case "qos":
		return fmt.Errorf("%s: all messages have the QoS with which the envelope is sent", path)
	case "delay", "at", "timer", "cancel":
		return fmt.Errorf("%s: an atomic publish cannot set or cancel timers", path)
	case "until":
		return fmt.Errorf("%s: an atomic publish cannot write owned values", path)
	default:
		return fmt.Errorf("%s: unknown field; %s", path, advice)
	}
}

// object reads an object or null, and calls field to read the value of each field.
func (p *parser) object(path string, field func(path, name string) error) error {
	seen := map[string]bool{}
	return p.container(path, '{', "a JSON object", func() error {
		key, err := p.decoder.Token()
		if err != nil {
			return badJSON(path, err)
		}

		name, _ := key.(string) // the decoder allows no other key
		inner := join(path, name)
		if seen[name] {
			return fmt.Errorf("%s: it occurs twice", inner)
		}
		seen[name] = true
		return field(inner, name)
	})
}

// list reads a list or null, and calls element to read each element.
func (p *parser) list(path string, most int, tooMany error, element func(path string) error) error {
	count := 0
	return p.container(path, '[', "a list", func() error {
		if count == most {
			return tooMany
		}
		inner := fmt.Sprintf("%s[%d]", path, count)
		count++
		return element(inner)
	})
}

func (p *parser) container(path string, opening json.Delim, want string, member func() error) error {
	first, err := p.decoder.Token()
	switch {
	case err != nil:
		return badJSON(path, err)
	case first == nil:
		return nil
	case first != opening:
		return errorAt(path, "want "+want)
	}

	for p.decoder.More() {
		if err := member(); err != nil {
			return err
		}
	}
	if _, err := p.decoder.Token(); err != nil {
		return badJSON(path, err)
	}
	return nil
}

// value reads a string, number, boolean or null.
func (p *parser) value(path string, into any, want string) error {
	var raw json.RawMessage
	if err := p.decoder.Decode(&raw); err != nil {
		return badJSON(path, err)
	}
	// Unmarshal would take a list of numbers for bytes.
	if raw[0] == '[' || json.Unmarshal(raw, into) != nil {
		return errorAt(path, "want "+want)
	}
	return nil
}

func badJSON(path string, err error) error {
	// Between two values, the decoder tells an early end from other syntax errors only by its text.
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || err.Error() == "unexpected end of JSON input" {
		return errorAt(path, "the JSON ends too early")
	}
	return errorAt(path, "invalid JSON: "+err.Error())
}

func errorAt(path, what string) error {
	if path == "" {
		return errors.New(what)
	}
	return errors.New(path + ": " + what)
}

// join returns the path of a field. It shortens and escapes the name, since errors become reason
// strings and log lines.
func join(path, name string) string {
	quoted := fmt.Sprintf("%+.32q", name)
	if name != "" && quoted == `"`+name+`"` {
		quoted = name
	}
	if path == "" {
		return quoted
	}
	return path + "." + quoted
}

// hasLoneSurrogate reports whether JSON has a \u escape that stands for no character.
func hasLoneSurrogate(text []byte) bool {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 || i+2 > len(text) {
			return false
		}
		text = text[i:]

		switch first := escapedUnit(text); {
		case !utf16.IsSurrogate(first):
			text = text[2:]
		case utf16.DecodeRune(first, escapedUnit(text[6:])) == utf8.RuneError:
			return true
		default:
			text = text[12:]
		}
	}
}

// escapedUnit returns the value of the \uXXXX with which text begins, or 0.
func escapedUnit(text []byte) rune {
	if len(text) < 6 || text[0] != '\\' || text[1] != 'u' {
		return 0
	}
	unit, _ := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(unit)
}
