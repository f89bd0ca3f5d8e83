package bridge

import (
	"errors"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

func TestRedactLeavesNoHalfSentence(t *testing.T) {
	refused := errors.New("connection refused")
	_, malformed := connector.ParseRecordID("bid")

	for _, test := range []struct{ text, want string }{
		{withTarget(refused, "bids/1").Error(), "connection refused"},
		{withTarget(errors.New(`HTTP 500: "bid"`), "bids/1").Error(), "HTTP 500"},
		{malformed.Error(), "not a position in the stream"},
		{`too large, received from "bids"`, "too large, received from [hidden]"},
		{`"bid" is unknown`, "[hidden]"},
		{"", ""},
	} {
		if got := Redact(test.text); got != test.want || Redact(got) != got {
			t.Errorf("%s: got %q, want %q", test.text, got, test.want)
		}
	}
}

func TestErrorOmitsAnEmptyTarget(t *testing.T) {
	for target, want := range map[string]string{"": "timeout", "a": `timeout; the message was for "a"`} {
		if got := withTarget(errors.New("timeout"), target).Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
