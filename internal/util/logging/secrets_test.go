package logging_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/logging"
)

func TestNoFieldShowsACredential(t *testing.T) {
	filter, err := logging.ParseFilter("info")
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	for _, log := range []*zap.Logger{
		logging.New(logging.Config{Filter: filter, Out: &out}),
		logging.New(logging.Config{Format: "json", Filter: filter, Out: &out}),
		logging.Zap(slog.New(slog.NewTextHandler(&out, nil))),
	} {
		for _, text := range []string{
			"eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.SECRET",
			"devices/eyJhbGciOiJIUzI1NiJ9.e30.SECRET/state",
			"ewogICJhbGciOiAiSFMyNTYiCn0.eyJzdWIiOiJhbm4ifQ.SECRET",
			"dial mqtt://ann:SECRET@host:1883",
			"redis://:SEC@RET@host",
			"GET /mqtt?a=1&access_token=SECRET&b=2",
			"got Bearer SECRETSECRETSECRET",
			"host=db password=SECRET dbname=mqtt",
		} {
			out.Reset()
			log.With(zap.String("with", text)).Info("line", zap.String("string", text), zap.Error(errors.New(text)),
				zap.Strings("list", []string{text}), zap.ByteString("bytes", []byte(text)),
				zap.Any("any", struct{ Text string }{text}))
			if got := out.String(); strings.Contains(got, "RET") || !strings.Contains(got, "bytes") {
				t.Errorf("%s is logged as %s", text, got)
			}
		}
	}
}

func TestOrdinaryTextIsNotRedacted(t *testing.T) {
	for _, text := range []string{
		"ann@example.org", "https://example.org:8443/a?b=c", "keyboard.eye",
		"want a Bearer token", "key=value", "surveyJobProcessor.eu",
	} {
		if got := logging.Redact(text); got != text {
			t.Errorf("%s becomes %s", text, got)
		}
	}
}

func TestWithout(t *testing.T) {
	got := logging.Without(`a "b" c, "a \"b\" c", a+%22b%22+c, short`, `a "b" c`, "short", "")
	if got != `***, "***", ***, short` {
		t.Error(got)
	}
}

func TestLooksRandom(t *testing.T) {
	for name, want := range map[string]bool{
		"A1_TEST":                              false,
		"sensor-building-12-floor-3":           false,
		"ann.example@example.org":              false,
		"KitchenThermostat":                    false,
		"0123456789abcdef0123456789abcdef":     true,
		"f47ac10b-58cc-4372-a567-0e02b2c3d479": true,
		"tok_x7Kq9-Lm2Zp4Rw":                   true,
	} {
		if logging.LooksRandom(name) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}
