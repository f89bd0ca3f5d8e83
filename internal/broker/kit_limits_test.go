package broker_test

import (
	"os"
	"reflect"
	"regexp"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/config"
)

// optionDefaults returns the defaults of the whole numbers in foxmq.Options, by the name of the
// field. It reads the source, since an import would link the whole server into these tests.
var optionDefaults = sync.OnceValues(func() (map[string]string, error) {
	source, err := os.ReadFile("../../options.go")
	if err != nil {
		return nil, err
	}

	defaults := map[string]string{}
	field := regexp.MustCompile("(\\w+) +int +`[^`]* default:\"([^\"]+)\"")
	for _, match := range field.FindAllStringSubmatch(string(source), -1) {
		defaults[match[1]] = match[2]
	}
	defaults["SendMaximum"] = defaults["MaxInflightOut"]
	return defaults, nil
})

// fillLimits gives each number that a test has left at 0 the default that users get. Durations stay
// at 0, so that keep alives are unlimited and sessions end with their connection.
func fillLimits(t testing.TB, limits *broker.Limits) {
	t.Helper()
	defaults, err := optionDefaults()
	if err != nil {
		t.Fatal(err)
	}

	for name, text := range defaults {
		limit := reflect.ValueOf(limits).Elem().FieldByName(name)
		if !limit.IsValid() || !limit.IsZero() {
			continue
		}

		value, err := config.ParseSize(text)
		if err != nil {
			t.Fatalf("the default of %s: %v", name, err)
		}
		limit.SetInt(value)
	}
}
