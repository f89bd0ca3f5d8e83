package compare

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/test/kit"
)

// operator is the name in scripts of the one client that uses FoxMQ's admin API instead of MQTT.
const operator = "operator"

var adminClient = &http.Client{Timeout: kit.Patience, Transport: &http.Transport{MaxIdleConnsPerHost: together}}

// call sends a request to the admin API, and decodes its answer. The body may be nil.
func (b *broker) call(method, path string, body, answer any) (status int, err error) {
	var encoded bytes.Buffer
	if body != nil {
		json.NewEncoder(&encoded).Encode(body)
	}
	request, _ := http.NewRequest(method, "http://"+b.admin+path, &encoded)
	request.Header.Set("Authorization", "Bearer "+b.token)
	request.Header.Set("Content-Type", "application/json")

	response, err := adminClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()

	// These say nothing about the script, and two brokers that agree on them would hide a broken test.
	if response.StatusCode == http.StatusUnauthorized || response.StatusCode >= 500 {
		return 0, fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	json.NewDecoder(response.Body).Decode(answer) // some answers are empty
	return response.StatusCode, nil
}

// hasEnded reports whether the end of a closed connection has taken effect. Mosquitto handles it
// before any other packet, but FoxMQ may close the socket before the end is ordered.
func (b *broker) hasEnded(clientID string) bool {
	if b.admin == "" || clientID == "" {
		return true
	}

	session := struct{ Connected bool }{true}
	status, _ := b.call(http.MethodGet, "/v1/clients/"+url.PathEscape(clientID), nil, &session)
	return status == http.StatusNotFound || !session.Connected
}

// operate plays a step of the operator, and notes the status of its answer.
func (p *player) operate(s step) {
	var body any
	method, path := http.MethodPut, p.queuePath()
	switch s.verb {
	case "quota":
		p.hasQuota = true
		quota := s.fields()
		delete(quota, "user")
		path = "/v1/quotas"
		body = map[string]any{"user": s.text("user"), "quota": quota}
	case "set":
		body = s.fields()
	case "purge", "resend":
		method = http.MethodPost
		path += "/" + s.verb
	default:
		p.failure = fmt.Errorf("the operator has no verb %q", s.verb)
		return
	}

	var answer struct{ Messages, Left int }
	status, err := p.broker.call(method, path, body, &answer)
	p.failure = err
	p.inbox(operator).answers = []string{fmt.Sprintf("%d %+v", status, answer)}
}

// fields returns the step's options for a JSON object.
func (s step) fields() map[string]any {
	fields := map[string]any{}
	for _, word := range s.options {
		name, value, _ := strings.Cut(word, "=")
		fields[name] = value
		if number, err := strconv.Atoi(value); err == nil {
			fields[name] = number
		}
	}
	return fields
}
