package replica

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

func TestEveryKindOfCommandHasARule(t *testing.T) {
	want := map[gateRule]string{
		forScopes: "Connect Publish Subscribe SteerWorker DropWill FreePacketID",
		forAnyNode: "Ack Release Unsubscribe End HangUp Replay Recall FailJob ForgetClaims CheckWill " +
			"Suspect Approve AskLimits AskTrust OfferMemory CaughtUp Rise Confirm Admit " +
			"Tick Piece Fragment Part StartFollower StopFollower NameFollower",
		forAdministrators: "Put Ban Unban Disconnect RemoveSession CancelTimer SetQuota SetQueue RemoveQueue " +
			"ReleaseClaim RepairQueue Invite Revoke RemoveFollower SetBridges SteerBridge Import Resend",
	}
	// These kinds only precede another, so they need a whole example.
	msg := Message{Topic: "t"}
	examples := map[int]Command{
		kindInstructions: &Publish{Connection: 1, Message: msg, Instructions: &Instructions{}},
		kindArrived:      &Publish{Connection: 1, Message: msg, Arrived: 1},
		kindClaim:        &Subscribe{Connection: 1, Subscriptions: []Subscription{{Filter: "t"}}, Lease: &Lease{}},
		kindBefore:       &Before{Command: &CancelTimer{}},
	}

	for kind := range 256 {
		d := newDecoder([]byte{byte(kind)}, level.Highest, nil)
		if example := examples[kind]; example != nil {
			d.Rest = example.Append(nil)
		}
		cmd := d.command()
		if cmd == nil && strings.Contains(d.Err.Error(), "unknown kind") {
			continue
		}

		rule := ruleOf(cmd)
		if b, ok := cmd.(*Before); ok {
			cmd = b.Command
		}
		if cmd == nil || !slices.Contains(strings.Fields(want[rule]), reflect.TypeOf(cmd).Elem().Name()) {
			t.Errorf("kind %d, %T, has the rule %d; give it one in ruleOf, and list it here", kind, cmd, rule)
		}
	}
}

// A new field must not let a node reach other users. Decide that, and then list it here.
func TestEveryFieldOfAClientsCommandIsClassified(t *testing.T) {
	for _, row := range []struct {
		of      any
		checked string // by the gate
		ignored string // under rules, or set by the state machine
		own     string // it reaches only what the checked fields name
	}{
		{
			Connect{},
			"ClientID User Will", "Bound",
			"Connection Clean Expiry WillDelay WillInstructions WillCheck WillRules Mark",
		},
		{Publish{}, "Connection Message Instructions", "", "PacketID Checksum Link Arrived Expected"},
		{Message{}, "Topic Direct Retain Payload HasExpiry Properties", "Sender lent expired", "Expiry lag QoS"},
		{Instructions{}, "If Timer Until More", "", "Once Quiet Certify Bid"},
		{Timer{}, "", "", "Name Cancel Delay Address NormalUser"},
		{Subscribe{}, "Connection Subscriptions Queues", "", "ID From Lease"},
		{Subscription{}, "Filter", "", "QoS NoLocal RetainAsPublished Order Sender Snapshot RetainHandling"},
		{QueueTerms{}, "", "", "Settings Window Details AnyFilter KeepJobs"},
		{Lease{}, "", "", "Length Fixed Key Hasty"},
		{SteerWorker{}, "Connection Filter Rejoin", "", ""},
		{End{}, "", "", "Connection PublishWill HasExpiry Expiry HasUnsent Unsent Failed Interrupted Closure"},
		{Recall{}, "", "", "Connection Version To Near Messages"},
	} {
		listed := strings.Fields(row.checked + " " + row.ignored + " " + row.own)
		for _, field := range reflect.VisibleFields(reflect.TypeOf(row.of)) {
			if !slices.Contains(listed, field.Name) {
				t.Errorf("%T.%s is not classified", row.of, field.Name)
			}
		}
	}
}
