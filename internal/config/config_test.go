package config

import (
	"testing"
	"time"

	"github.com/spf13/pflag"
)

// settings are some of each kind.
type settings struct {
	Count int           `flag:"count" default:"9" from:"1" to:"65535"`
	Size  int           `flag:"size" is:"bytes" default:"1MiB" from:"1KiB" to:"16MiB"`
	Wait  time.Duration `flag:"wait" default:"10s" from:"1s" to:"1h"`
	Ask   bool          `flag:"ask"`
	Other string        // is no setting
}

func TestOnlyNamedFlagsAreBound(t *testing.T) {
	var s settings
	flags := pflag.NewFlagSet("some", pflag.ContinueOnError)
	Bind(flags, &s, "wait")
	if flags.Lookup("wait") == nil || flags.Lookup("count") != nil || s.Count != 9 {
		t.Errorf("%+v, %v", s, flags.FlagUsages())
	}
}

func FuzzSettings(f *testing.F) {
	f.Add([]byte("count = 9\nask = true\nwait = '90s'\nsize = '1MiB'\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var s settings
		flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
		Bind(flags, &s)
		if mergeSettings(flags, "f", data) == nil && (s.Count < 1 || s.Size < 1<<10 || s.Wait <= 0) {
			t.Errorf("out of bounds: %+v", s)
		}
	})
}
