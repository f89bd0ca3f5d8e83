package txpool

import (
	"testing"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
)

func marked(id string, gone bool) *command.Connect {
	return &command.Connect{Connection: 1, ClientID: id, Mark: &command.Mark{Gone: gone}}
}

// visits returns a pool with the CONNECTs a, b and c of one client. Their tokens are 10, 20 and 30,
// and each is followed by a publish.
func visits(t *testing.T) (p *Pool, wantEvent func(string)) {
	t.Helper()
	p = testPool(1 << 14)
	for i, id := range []string{"a", "b", "c"} {
		if err := p.TrySubmit(fair.Key{}, marked(id, false), mark(10*(i+1))); err != nil {
			t.Fatal(err)
		}
		mustSubmit(t, p, i+1)
	}

	return p, func(want string) {
		t.Helper()
		if got := pull(t, p, 1<<20); got != want {
			t.Fatalf("the event has %q, want %q", got, want)
		}
	}
}

func TestCommandsWaitForTheVerdictOfTheirConnect(t *testing.T) {
	p, wantEvent := visits(t)
	wantEvent("0:a")

	if err := p.TrySubmit(fair.Key{Client: 1}, publish(7), mark(7)); err != nil {
		t.Fatal(err)
	}
	wantEvent("1:7")

	// Kept commands take room, but the CONNECT needs none to be submitted again.
	for p.TrySubmit(fair.Key{}, publish(9), mark(9)) == nil {
		wantEvent("")
	}
	p.Settle(fair.Key{}, mark(10), marked("A", false))
	wantEvent("2:A")
	p.Settle(fair.Key{}, mark(10), nil)
	wantEvent("3:1 4:b")

	p.Settle(fair.Key{}, mark(20), marked("B", true))
	wantEvent("5:B 6:2 7:c")
	p.Settle(fair.Key{}, mark(20), publish(8))
	wantEvent("")
}

func TestAnAmendedConnectNeedsNoRoundOfItsOwn(t *testing.T) {
	p, wantEvent := visits(t)
	p.Amend(fair.Key{}, mark(20), marked("B", true))
	wantEvent("0:a")
	p.Settle(fair.Key{}, mark(10), nil)
	p.Amend(fair.Key{}, mark(30), marked("C", true))
	wantEvent("1:1 2:B 3:2 4:C 5:3")
}

func TestAWithdrawnConnectKeepsNothingWaiting(t *testing.T) {
	p, wantEvent := visits(t)
	for _, token := range []int{20, 10, 30} {
		if !p.Withdraw(fair.Key{}, mark(token)) {
			t.Fatalf("CONNECT %d is not withdrawn", token)
		}
	}

	wantEvent("0:1 1:2 2:3")
	if count, _ := p.Load(); count != 3 || len(p.unsettled) != 0 {
		t.Errorf("%d transactions and %d unsettled clients are left", count, len(p.unsettled))
	}
}

func TestKeptCommandsCanBeAmendedAndWithdrawn(t *testing.T) {
	p := testPool(1 << 14)
	p.Keep(fair.Key{}, mark(1))
	for i, id := range []string{"a", "b"} {
		if err := p.TrySubmit(fair.Key{}, marked(id, true), mark(10*(i+1))); err != nil {
			t.Fatal(err)
		}
	}
	if got := pull(t, p, 1<<20); got != "" {
		t.Fatalf("the event has %q", got)
	}

	p.Withdraw(fair.Key{}, mark(10))
	p.Amend(fair.Key{}, mark(20), marked("B", true))
	p.Settle(fair.Key{}, mark(1), nil)
	if got := pull(t, p, 1<<20); got != "0:B" {
		t.Errorf("the event has %q", got)
	}
}

func TestKeptCommandsLeaveRoomForTheNodesOwn(t *testing.T) {
	p, client := testPool(1<<14), fair.Key{Client: 1}
	p.Keep(client, mark(1))
	for p.TrySubmit(client, publish(9), mark(9)) == nil {
		continue
	}

	mustSubmit(t, p, 2)
	if got := pull(t, p, 1<<20); got != "0:2" {
		t.Errorf("the event has %q", got)
	}
}
