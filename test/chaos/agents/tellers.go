package agents

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// TellerPrefix begins the name of the user that all tellers of a group share.
const TellerPrefix = "teller-"

const tellers = 3

// Teller returns the name of the tellers' user.
func (g *Group) Teller() string { return TellerPrefix + strings.ReplaceAll(g.Root, "/", "-") }

func (g *Group) startTellers() {
	user := g.Teller()
	limited := make(chan struct{})
	g.running.Go(func() {
		defer close(limited)
		for lot := 0; g.SetQuota(user, accountQuota, lot) != nil; lot++ {
			if !pace.Sleep(g.working, g.Every) {
				return
			}
		}
	})

	for range tellers {
		a := g.newAgent()
		a.user = user
		a.node = a.rng.IntN(1 << 16)
		a.start(func(a *agent) {
			a.connect()
			<-limited
			a.tell()
		})
	}
}

// tell is the role of a teller. Between its snapshots it follows the accounts by live messages.
func (a *agent) tell() {
	for audited := 0; a.awaitTurnAt(level.AtomicPublishes); {
		if audited != a.dials || a.rng.IntN(3) == 0 {
			if !a.audit() {
				continue
			}
			audited = a.dials
		}
		if a.conn != nil {
			a.transfer(a.drawTransfer())
		}
	}

	// The last transfers need a snapshot too.
	for a.level >= level.AtomicPublishes && a.connect() {
		if a.audit() {
			return
		}
	}
}

func accountKey(number int) string { return fmt.Sprint("bank/", number) }

// accounts returns the accounts as the teller has last seen them.
func (a *agent) accounts() (all Accounts) {
	for i := range all {
		m := a.latest[accountKey(i)]
		all[i] = Account{m.Value, cmp.Or(m.Version, absent)}
	}
	return all
}

// beginBankOp records an operation that is called now.
func (a *agent) beginBankOp(op BankOp) *BankOp {
	op.Agent = a.number
	op.Call = a.now()
	op.Return = never

	a.mu.Lock()
	defer a.mu.Unlock()
	a.history.Bank = append(a.history.Bank, &op)
	return &op
}

// audit takes a snapshot of all accounts, and reports whether it has come.
func (a *agent) audit() bool {
	op := a.beginBankOp(BankOp{Kind: read})
	clear(a.latest)
	if !a.snapshot(mqtt.Subscription{Filter: a.Root + "/bank/+"}, nil) {
		return false
	}

	op.Found = a.accounts()
	op.Return = a.now()
	return true
}

// drawTransfer moves all or some of one account's money to another. If there is no account, it
// opens the bank.
func (a *agent) drawTransfer() BankOp {
	all := a.accounts()
	op := BankOp{Kind: write, Found: all, ID: fmt.Sprintf("%x", a.rng.Uint64())}
	set := func(number, balance int) {
		w := Write{Account: number, If: all[number].Version}
		if balance > 0 {
			w.Value = fmt.Sprint(balance, " ", op.ID, "-", number)
		}
		op.Writes = append(op.Writes, w)
	}

	order := a.rng.Perm(accounts)
	first := slices.IndexFunc(order, func(number int) bool { return all[number].Value != "" })
	if first < 0 {
		for _, number := range order[:accountQuota] {
			set(number, money/accountQuota)
		}
		for _, number := range order[accountQuota:] {
			set(number, 0)
		}
		return op
	}

	from := order[first]
	to := (from + 1 + a.rng.IntN(accounts-1)) % accounts
	has := all[from].balance()
	amount := pick(a, has, 1+a.rng.IntN(has), 1+a.rng.IntN(has))
	set(from, has-amount)
	set(to, all[to].balance()+amount)
	if a.rng.IntN(2) == 0 {
		slices.Reverse(op.Writes)
	}
	return op
}

// transfer sends an atomic publish. After a lost connection it usually sends it again, for at most
// a minute.
func (a *agent) transfer(draft BankOp) {
	op := a.beginBankOp(draft)
	p := &mqtt.Publish{Topic: "$foxmq/atomic", Payload: a.envelope(op), QoS: 1, PacketID: 1}

	for {
		ack, ok := a.ask(p, answerWithin).(*mqtt.Puback)
		if ok && a.rng.IntN(8) > 0 && a.noteAnswer(op, ack) { // some answers are ignored
			return
		}
		a.drop()

		// A refusal is not remembered, so it is final only if no other attempt can follow it. The
		// snapshot shows that the new connection has taken over from those of earlier attempts.
		again := a.rng.IntN(4) > 0 && a.connect() && a.audit()
		if !again || a.now()-op.Call > time.Minute {
			return
		}
	}
}

func (a *agent) envelope(op *BankOp) []byte {
	var conditions []string
	var messages []map[string]any
	for _, w := range op.Writes {
		topic := a.Root + "/" + accountKey(w.Account)
		conditions = append(conditions, w.If+" "+topic)
		messages = append(messages, map[string]any{"topic": topic, "payload": w.Value, "retain": true})
	}

	text, _ := json.Marshal(map[string]any{"if": conditions, "once": op.ID, "messages": messages}) // cannot fail
	return text
}

// noteAnswer records the outcome of a transfer, and reports whether the PUBACK tells it.
func (a *agent) noteAnswer(op *BankOp, ack *mqtt.Puback) bool {
	switch {
	case !ack.Code.Failed():
		op.Outcome = applied
		at := position(ack.UserProperties)
		for i := range op.Writes {
			op.Writes[i].Version = at.String()
			at.Number++
		}
	case ack.Code == mqtt.QuotaExceeded && strings.Contains(ack.ReasonString, "no room to retain"):
		// A node that is overloaded or short of memory refuses with the same code. That says nothing
		// about the accounts.
		op.Outcome = full
	case ack.UserProperties.Get("foxmq-failed") != "":
		op.Outcome = unmet
	case ack.Code == mqtt.ImplementationSpecificError:
		a.faultf("a valid transfer is refused: %s: %+v", ack.ReasonString, *op)
		return false
	default:
		return false
	}

	if ack.UserProperties.Get("foxmq-repeated") != "" {
		a.count(repeatedTransfers)
	}
	op.Return = a.now()
	return true
}
