package config

import (
	"testing"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/util/hint"
)

func TestVariablesThatNothingReads(t *testing.T) {
	flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
	Bind(flags, &settings{})
	for entry, want := range map[string]string{
		"FOXMQ_COUNT=9":                     "",
		"FOXMQ_SERVER=node1":                "",
		"FOXMQ_LOG=info":                    "",
		"FOXMQ_COUNTS=":                     "", // a variable that is empty counts as unset
		"PATH=/bin":                         "",
		"FOXMQ_SERVICE_HOST=10.0.0.1":       "",
		"FOXMQ_SERVICE_PORT_MQTT=1883":      "",
		"FOXMQ_PORT=tcp://10.0.0.1:1883":    "",
		"FOXMQ_PORT_1883_TCP_ADDR=10.0.0.1": "",

		"FOXMQ_COLOUR=red":  "FOXMQ_COLOUR: nothing reads this variable; foxmq run --help lists the settings",
		"FOXMQ_COUNTS=9":    "FOXMQ_COUNTS: nothing reads this variable; did you mean FOXMQ_COUNT?",
		"FOXMQ_WIAT=90=tcp": "FOXMQ_WIAT: nothing reads this variable; did you mean FOXMQ_WAIT?",
	} {
		got := ""
		for _, err := range UnknownVariables(flags, []string{entry}, "server") {
			got += err.Error() + "; " + hint.Of(err)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", entry, got, want)
		}
	}
}
