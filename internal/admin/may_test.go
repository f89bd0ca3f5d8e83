package admin_test

import (
	"context"
	"errors"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/users"
)

func TestMay(t *testing.T) {
	var question users.Question
	var refusal error
	base, stop := serve(t, admin.Config{
		Node: &node{},
		May: func(_ context.Context, q *users.Question) (admin.Answer, error) {
			question = *q
			return admin.Answer{May: true, Why: "a rule"}, refusal
		},
	})
	defer func() { _ = stop() }()
	const query = "/v1/may?user=a%2Fb&client=c&action=subscribe&topic=a%2F%23&qos=1"
	code, answer := send(t, asked(t, base+query, bearing))
	want := users.Question{User: "a/b", Client: "c", Subscribe: true, Topic: "a/#", QoS: 1}
	if code != 200 || question != want ||
		answer != "{\n  \"may\": true,\n  \"why\": \"a rule\"\n}\n" {
		t.Errorf("got %d %s for %+v", code, answer, question)
	}
	for _, wrong := range []string{"?topic=a", "?action=publish&topic=a&qos=x", "?action=publish&topic=a&retain=x"} {
		if code, answer := send(t, asked(t, base+"/v1/may"+wrong, bearing)); code != 400 {
			t.Errorf("%s: %d %s", wrong, code, answer)
		}
	}
	refusal = errors.New("nobody knows")
	if code, answer := send(t, asked(t, base+query, bearing)); code != 422 ||
		answer != "{\n  \"code\": \"UNDECIDED\",\n  \"message\": \"nobody knows\"\n}\n" {
		t.Errorf("got %d %s", code, answer)
	}
}
