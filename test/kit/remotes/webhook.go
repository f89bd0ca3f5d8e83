package remotes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// WebhookServer accepts JSON objects and arrays of them at any path. For a client event, Got has
// the event's name as the target and the client ID as the payload.
type WebhookServer struct {
	*Relay
	arrivals
	status atomic.Pointer[func(Got) int]
}

// Webhook runs a webhook server until the test ends.
func Webhook(t testing.TB) *WebhookServer {
	s := &WebhookServer{}
	s.Answer(func(Got) int { return http.StatusOK })
	server := httptest.NewServer(http.HandlerFunc(s.handle))
	t.Cleanup(server.Close)
	s.Relay = newRelay(t, server.Listener.Addr().String())
	return s
}

// Answer sets the function that picks the HTTP status for each message. A request's messages are
// recorded only if all of them get 200.
func (s *WebhookServer) Answer(status func(Got) int) { s.status.Store(&status) }

func (s *WebhookServer) handle(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if !bytes.HasPrefix(body, []byte("[")) {
		body = fmt.Appendf(nil, "[%s]", body)
	}
	var objects []struct {
		Event, ID, Topic, Payload, ClientID string

		Properties struct {
			User map[string]string `json:"User-Property"`
		} `json:"pub_props"`
	}
	if err := cmp.Or(err, json.Unmarshal(body, &objects)); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	var all []Got
	for _, o := range objects {
		got := Got{
			Target:  o.Topic,
			Topic:   o.Topic,
			ID:      o.ID,
			Origin:  o.Properties.User["foxmq-origin"],
			Payload: o.Payload,
		}
		if o.Event != "message.publish" {
			got.Target, got.Payload = o.Event, o.ClientID
		}
		status := (*s.status.Load())(got)
		if strings.HasPrefix(o.Topic+"/", Refused+"/") {
			status = http.StatusUnprocessableEntity
		}
		if status != http.StatusOK {
			w.WriteHeader(status)
			return
		}
		all = append(all, got)
	}
	s.add(all...)
}
