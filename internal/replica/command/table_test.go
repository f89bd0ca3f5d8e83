package command

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// pinned repeats the table, because nodes of different releases must agree on it. A new type of command
// adds a line here. A released line never changes.
var pinned = []struct {
	cmd      Command
	kinds    []byte
	price    string // see pinnedPrices
	trust    Rule
	follower choice
	deadline choice
}{
	{&Publish{}, []byte{1, 9}, "copied", ForScopes, yes, no},
	{&Connect{}, []byte{2}, "parsed", ForScopes, yes, no},
	{&End{}, []byte{3}, "parsed", ForAnyNode, yes, no},
	{&Release{}, []byte{4}, "parsed", ForAnyNode, yes, no},
	{&Subscribe{}, []byte{5, 23, 25, 32}, "parsed", ForScopes, yes, no},
	{&Unsubscribe{}, []byte{6, 87}, "parsed", ForAnyNode, yes, no},
	{&Ack{}, []byte{7}, "parsed", ForAnyNode, yes, no},
	{&Tick{}, []byte{8}, "parsed", ForAnyNode, yes, no},
	{&Ban{}, []byte{10}, "logged", ForAdministrators, no, yes},
	{&Unban{}, []byte{11}, "logged", ForAdministrators, no, yes},
	{&Suspect{}, []byte{12}, "parsed", ForAnyNode, no, no},
	{&Rise{}, []byte{13}, "verified", ForAnyNode, no, no},
	{&Disconnect{}, []byte{14}, "parsed", ForAdministrators, no, yes},
	{&Put{}, []byte{15}, "stored", ForAdministrators, no, yes},
	{&Approve{}, []byte{16}, "verified", ForAnyNode, no, yes},
	{&Confirm{}, []byte{17}, "verified", ForAnyNode, no, yes},
	{&Replay{}, []byte{18}, "parsed", ForAnyNode, yes, no},
	{&SetBridges{}, []byte{19}, "parsed", ForAdministrators, no, yes},
	{&SteerBridge{}, []byte{20}, "parsed", ForAdministrators, no, yes},
	{&Import{}, []byte{21}, "copied", ForAdministrators, no, yes},
	{&Piece{}, []byte{22}, "copied", ForAnyNode, yes, no},
	{&Recall{}, []byte{24}, "parsed", ForAnyNode, yes, no},
	{&SetQueue{}, []byte{26}, "stored", ForAdministrators, no, yes},
	{&RemoveQueue{}, []byte{27}, "parsed", ForAdministrators, no, yes},
	{&SetQuota{}, []byte{28}, "stored", ForAdministrators, no, yes},
	{&Resend{}, []byte{29}, "copied", ForAdministrators, no, yes},
	{&CancelTimer{}, []byte{31}, "parsed", ForAdministrators, no, yes},
	{&CaughtUp{}, []byte{33}, "parsed", ForAnyNode, no, no},
	{&Fragment{}, []byte{34}, "copied", ForAnyNode, yes, no},
	{&Part{}, []byte{35}, "copied", ForAnyNode, no, no},
	{&ForgetClaims{}, []byte{36}, "parsed", ForAnyNode, yes, no},
	{&RepairQueue{}, []byte{37}, "parsed", ForAdministrators, no, yes},
	{&FailJob{}, []byte{38}, "parsed", ForAnyNode, yes, no},
	{&SteerWorker{}, []byte{39}, "parsed", ForScopes, yes, no},
	{&AskLimits{}, []byte{64}, "parsed", ForAnyNode, no, yes},
	{&OfferMemory{}, []byte{65}, "parsed", ForAnyNode, no, yes},
	{&AskTrust{}, []byte{72}, "rules", ForAnyNode, no, yes},
	{&RemoveSession{}, []byte{80}, "parsed", ForAdministrators, no, yes},
	{&HangUp{}, []byte{81}, "parsed", ForAnyNode, yes, no},
	{&DropWill{}, []byte{82}, "parsed", ForScopes, yes, yes},
	{&ReleaseClaim{}, []byte{83}, "parsed", ForAdministrators, no, yes},
	{&ReportClock{}, []byte{114}, "parsed", ForAnyNode, no, no},
	{&SetTime{}, []byte{115}, "parsed", ForAdministrators, no, yes},
	{&Restored{}, []byte{116}, "parsed", ForAdministrators, no, no},
	{&SetMarks{}, []byte{117}, "parsed", ForAdministrators, no, yes},
	{&FreePacketID{}, []byte{84}, "parsed", ForScopes, no, yes},
	{&TakeBacklog{}, []byte{86}, "parsed", ForScopes, yes, no},
	{&CheckWill{}, []byte{85}, "parsed", ForAnyNode, yes, no},
	{&Invite{}, []byte{96}, "parsed", ForAdministrators, no, yes},
	{&Revoke{}, []byte{97}, "parsed", ForAdministrators, no, yes},
	{&Admit{}, []byte{98}, "verified", ForAnyNode, yes, yes},
	{&RemoveFollower{}, []byte{99}, "parsed", ForAdministrators, no, yes},
	{&StartFollower{}, []byte{100}, "parsed", ForAnyNode, no, yes},
	{&StopFollower{}, []byte{101}, "parsed", ForAnyNode, yes, yes},
	{&NameFollower{}, []byte{102}, "parsed", ForAnyNode, yes, yes},
	{&Before{}, []byte{112}, "parsed", forNobody, no, no}, // without its content
}

// pinnedPrefixes has the prices of the kinds that can precede several types.
var pinnedPrefixes = map[byte]string{30: "copied", 113: "parsed"}

// pinnedPrices has the price of 100 bytes in each class.
var pinnedPrices = map[string]time.Duration{
	"copied":   100 * time.Nanosecond,
	"parsed":   2 * time.Microsecond,
	"verified": 200 * time.Microsecond,
	"logged":   12 * time.Microsecond,
	"stored":   6 * time.Microsecond,
	"rules":    22 * time.Microsecond,
}

// pinnedKinds returns the class of price of each kind that is in use.
func pinnedKinds() map[byte]string {
	classes := maps.Clone(pinnedPrefixes)
	for _, p := range pinned {
		for _, kind := range p.kinds {
			classes[kind] = p.price
		}
	}
	return classes
}

func TestEveryRowIsCompleteAndPinned(t *testing.T) {
	classes := pinnedKinds()
	for kind, r := range byKind {
		if r.row == nil {
			continue
		}

		if classes[byte(kind)] == "" {
			t.Errorf("kind %d is not pinned", kind)
		}
		if r.decode == nil || r.price == nil {
			t.Fatalf("kind %d lacks its decoder or its price", kind)
		}

		_, isPrefix := pinnedPrefixes[byte(kind)]
		fields := map[string]bool{"trust": r.trust != 0, "follower": r.follower != 0, "deadline": r.deadline != 0}
		for field, set := range fields {
			if set == isPrefix {
				t.Errorf("kind %d: %s is set: %t, want %t", kind, field, set, !isPrefix)
			}
		}
	}
}

// The compiler accepts a Command without a row, so this test reads the source.
func TestEveryTypeOfCommandHasARow(t *testing.T) {
	hasRow := map[string]bool{}
	for _, p := range pinned {
		hasRow[reflect.TypeOf(p.cmd).Elem().Name()] = rowOf(p.cmd) != &unlisted
	}

	appends := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*(\w+)\) Append\(`)
	files, _ := filepath.Glob("*.go")
	found := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range appends.FindAllStringSubmatch(string(source), -1) {
			found++
			if !hasRow[match[1]] {
				t.Errorf("%s: %s has no row, or is not pinned", file, match[1])
			}
		}
	}

	if found != len(pinned) {
		t.Errorf("the source has %d types of command, and %d are pinned", found, len(pinned))
	}
}

func TestAKindCannotBeRegisteredTwice(t *testing.T) {
	before := byKind
	defer func() {
		byKind = before
		if recover() == nil {
			t.Error("register did not panic")
		}
	}()

	register(row{kinds: kinds{kindBan: read((*Decoder).tick)}})
}

func TestEveryKindDecodesToTheTypeOfItsRow(t *testing.T) {
	for _, p := range pinned {
		if got := slices.Sorted(maps.Keys(rowOf(p.cmd).kinds)); !slices.Equal(got, p.kinds) {
			t.Errorf("%T has the kinds %d, want %d", p.cmd, got, p.kinds)
		}

		for _, kind := range p.kinds {
			// A decoder returns its type even if the fields are missing.
			d := NewDecoder([]byte{kind}, level.Highest, nil)
			if got := d.Command(); reflect.TypeOf(got) != reflect.TypeOf(p.cmd) {
				t.Errorf("kind %d decodes to %T, want %T", kind, got, p.cmd)
			}
		}
	}
}

func TestAKindWithoutARowIsRefused(t *testing.T) {
	classes := pinnedKinds()
	for kind := range 256 {
		cmd, err := Decode([]byte{byte(kind)})
		if classes[byte(kind)] == "" && err == nil {
			t.Errorf("kind %d decodes to %T", kind, cmd)
		}
	}
}

func TestAPrefixDecodesToTheCommandThatFollows(t *testing.T) {
	msg := Message{Topic: "t"}
	for kind, cmd := range map[byte]Command{
		kindInstructions: &Publish{Connection: 1, Message: msg, Instructions: &Instructions{Once: "id"}},
		kindArrived:      &Publish{Connection: 1, Message: msg, Arrived: 1},
	} {
		encoded := cmd.Append(nil)
		got, err := Decode(encoded)
		if encoded[0] != kind || rowOf(got) != publishRow {
			t.Errorf("kind %d: %x decodes to %T, %v", kind, encoded, got, err)
		}
	}
}

func TestEveryKindKeepsItsPriceAtEveryLevel(t *testing.T) {
	classes := pinnedKinds()
	encoded := bytes.Repeat([]byte{0xff}, 100) // no valid time, so a prefix has its own price
	for kind := range 256 {
		encoded[0] = byte(kind)
		for at := uint64(level.First); at <= level.Highest; at++ {
			class, known := classes[byte(kind)]
			if !known || class == "rules" && at < level.Trust {
				class = "parsed"
			}
			if got, want := DecodingPrice(encoded, at), pinnedPrices[class]; got != want {
				t.Errorf("kind %d costs %v at level %d, want %v", kind, got, at, want)
			}
		}
	}
}

func TestATimeBeforeACommandDoesNotChangeItsPrice(t *testing.T) {
	for timed, plain := range map[Command]Command{
		&Before{Deadline: 1, Command: &Ban{}}: &Ban{},
		&Publish{Arrived: 1}:                  &Publish{},
	} {
		got := DecodingPrice(timed.Append(nil), level.Highest)
		if want := DecodingPrice(plain.Append(nil), level.Highest); got != want {
			t.Errorf("%T costs %v with a time, and %v without", plain, got, want)
		}
	}
}

func TestEveryKindOfCommandHasARule(t *testing.T) {
	for _, p := range pinned {
		if got := MayHaveDeadline(p.cmd); got != (p.deadline == yes) {
			t.Errorf("%T: MayHaveDeadline is %t", p.cmd, got)
		}

		for form, cmd := range map[string]Command{"alone": p.cmd, "with a deadline": &Before{Command: p.cmd}} {
			if got := RuleOf(cmd); got != p.trust {
				t.Errorf("%T %s has the rule %d, want %d", p.cmd, form, got, p.trust)
			}
			if got := FollowerMay(cmd); got != (p.follower == yes) {
				t.Errorf("%T %s: FollowerMay is %t", p.cmd, form, got)
			}
		}
	}
}

func TestAFollowerMayPutOnlyErasures(t *testing.T) {
	for key, want := range map[string]bool{"erased/1.0": true, "user/a": false, "gone/a": false, UnorderedKey: false} {
		put := &Put{Key: key}
		if FollowerMay(put) != want || FollowerMay(&Before{Command: put}) != want {
			t.Errorf("%s: want %t", key, want)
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
			"Connection Clean Expiry WillDelay WillInstructions WillCheck WillRules Mark Yields",
		},
		{Publish{}, "Connection Message Instructions", "", "PacketID Checksum Link Arrived Expected"},
		{Message{}, "Topic Direct Retain Payload HasExpiry Properties", "Sender lent expired", "Expiry lag QoS"},
		{Instructions{}, "If Timer Until More", "", "Once Quiet Certify Bid"},
		{Timer{}, "", "", "Name Cancel Delay Address At NormalUser"},
		{Subscribe{}, "Connection Subscriptions Queues", "", "ID From Lease"},
		{Subscription{}, "Filter", "", "QoS NoLocal RetainAsPublished Order Sender Snapshot RetainHandling"},
		{QueueTerms{}, "", "", "Settings Window Details AnyFilter KeepJobs Stopping"},
		{Lease{}, "", "", "Length Fixed Key Hasty"},
		{SteerWorker{}, "Connection Filter Rejoin", "", ""},
		{TakeBacklog{}, "Connection Filter", "", "Deliveries"},
		{HeldDelivery{}, "", "", "Member Number"},
		{End{}, "", "", "Connection PublishWill HasExpiry Expiry HasUnsent Unsent Failed Interrupted Closure"},
		{Unsubscribe{}, "", "", "Connection Filters HasUnsent Unsent"},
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

// A released program does not know a later kind. At its levels, all nodes must treat that kind alike.
func TestLaterKindsAreUnknownAtReleasedLevels(t *testing.T) {
	const released = 9
	known := [][2]int{{1, 39}, {64, 65}, {72, 72}, {80, 85}, {96, 102}, {112, 113}}
	refusal := regexp.MustCompile("unknown kind|not supported at this machine level")

	for kind := range 256 {
		if slices.ContainsFunc(known, func(r [2]int) bool { return r[0] <= kind && kind <= r[1] }) {
			continue
		}

		encoded := append([]byte{byte(kind)}, make([]byte, 99)...)
		for at := uint64(level.First); at <= released; at++ {
			d := NewDecoder(encoded[:1], at, nil)
			d.Command()
			if !refusal.MatchString(fmt.Sprint(d.Err)) {
				t.Errorf("kind %d at level %d: %v; begin its decoder with Require", kind, at, d.Err)
			}
			if got := DecodingPrice(encoded, at); got != pinnedPrices["parsed"] {
				t.Errorf("kind %d at level %d costs %v; it must be priced as parsed", kind, at, got)
			}
		}
	}
}
