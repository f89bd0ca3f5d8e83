package webhook

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

func TestAnAnswerThatQuotesTheRequestShowsNoCredential(t *testing.T) {
	c := &conn{
		settings: &Settings{
			URL:           "https://example.org/orders/x7Kq9Lm2Zp4RwT8bN3vY?code=in-the-query",
			SecretHeaders: map[string]*connector.Secret{"x-key": nil},
		},
		header: http.Header{"X-Key": {"Token in-the-header"}},
	}
	answer := "no route /orders/x7Kq9Lm2Zp4RwT8bN3vY?code=in-the-query for in-the-header"
	err := c.outcome(&http.Response{StatusCode: http.StatusBadGateway, Body: io.NopCloser(strings.NewReader(answer))})
	if want := `HTTP 502 Bad Gateway: "no route /orders/***?code=*** for ***"`; err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
