package server

import (
	"reflect"
	"testing"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/test/kit"
)

// A start without the setting must not delete the history.
func TestKeepStreamDefaultsToItsLastValue(t *testing.T) {
	dir := t.TempDir()
	last := history.Settings{Keep: "24h", Except: []string{"camera/#"}}
	kit.Must(t, last.Save(dir))

	for _, test := range []struct{ given, want history.Settings }{
		{history.Settings{}, last},
		{history.Settings{Keep: "off"}, history.Settings{Keep: "off"}},
		{history.Settings{Except: []string{"a"}}, history.Settings{Keep: "24h", Except: []string{"a"}}},
	} {
		if got := historySettings(test.given, dir, zap.NewNop()); !reflect.DeepEqual(got, test.want) {
			t.Errorf("with %+v: got %+v, want %+v", test.given, got, test.want)
		}
	}
}
