package status

import (
	"testing"

	"github.com/foxmq/foxmq/internal/node/recovery"
)

func TestANodeThatAdmitsNobodyPromisesNoLocalDispatch(t *testing.T) {
	const why = "local dispatch admits nobody"
	for reason, want := range map[string]string{
		"waiting for member 3" + recovery.AwaitsFounders: why,
		reasonNoQuorum: startMissing + why,
	} {
		s := cutFrom(0)
		s.Reason = reason
		s.WhyNoEarlyClients = why
		if found := (&check{Status: s}).all(); len(found) != 1 || found[0].Remedy != want {
			t.Errorf("%s: %+v", reason, found)
		}
	}
}
