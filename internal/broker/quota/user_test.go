package quota

import (
	"strconv"
	"testing"

	"github.com/foxmq/foxmq/internal/replica/account"
)

func TestConnectionsYieldAboveALoweredLimit(t *testing.T) {
	for _, test := range []struct {
		fixed, yielding int
		wantDisplaced   int // none means that the newcomer is refused
	}{
		{fixed: 1, yielding: 2, wantDisplaced: 2},
		{fixed: 0, yielding: 3, wantDisplaced: 2},
		{fixed: 2, yielding: 1},
	} {
		users := NewUsers(nil, func(_ string, granted Limits) *Limits { return &granted })
		ann := account.Holder{Name: "ann"}

		displaced := 0
		for i := range test.fixed + test.yielding {
			e := Entrant{User: ann, Client: strconv.Itoa(i), Number: uint64(i)}
			if i >= test.fixed {
				e.Yield = func() { displaced++ }
			}
			users.Enter(e)
		}

		_, admitted := users.Enter(Entrant{User: ann, Client: "new", Number: 9, Granted: Limits{Connections: 2}})
		if admitted != (test.wantDisplaced > 0) || displaced != test.wantDisplaced {
			t.Errorf("%+v: admitted: %v, displaced: %d", test, admitted, displaced)
		}
	}
}
