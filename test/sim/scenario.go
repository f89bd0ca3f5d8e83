package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Scenario has all parameters of a run. With the same Seed and parameters, a run is always the
// same. All times are in ns.
type Scenario struct {
	Seed           uint64
	Kind           string // name of the kind that generated it
	Members        int
	Rounds         uint64 // rounds to decide before clients stop submitting transactions
	Span           int64  // minimum time before clients stop submitting transactions
	Safety         bool   // check safety only: faults never end, so progress is not required
	Mutation       consensus.Mutation
	DriverMutation driver.Mutation

	Network
	Load
	Clocks
	Pauses
	Crashes
	Liars
	Turns
}

// kind generates scenarios for one class of faults.
type kind struct {
	name   string
	weight int // relative frequency in Random
	draw   func(s *Scenario, r *rand.Rand)
}

// kinds returns all kinds. Each is defined in the file of its faults.
func kinds() []kind {
	return append(faultKinds(), kind{"turns", 0, roundRobin})
}

// faultKinds returns the kinds that the kind "turns" builds on.
func faultKinds() []kind {
	return slices.Concat([]kind{{"mixed", 10, mixed}}, networkKinds, clockKinds, pauseKinds, crashKinds, liarKinds)
}

// Random returns the scenario of a seed. The seed also determines its kind.
func Random(seed uint64) Scenario {
	r := rand.New(rand.NewPCG(seed, 2))
	var lots []kind
	for _, k := range kinds() {
		lots = append(lots, slices.Repeat([]kind{k}, k.weight)...)
	}
	return pick(r, lots...).scenario(seed, r)
}

// Kinds returns the names of all kinds.
func Kinds() []string { return container.Map(kinds(), func(k kind) string { return k.name }) }

// Named returns the scenario of a seed and a kind. It fails if there is no kind with the
// given name.
func Named(name string, seed uint64) (Scenario, error) {
	if i := slices.Index(Kinds(), name); i >= 0 {
		return kinds()[i].scenario(seed, rand.New(rand.NewPCG(seed, 2))), nil
	}
	return Scenario{}, fmt.Errorf("no kind of scenario is called %q", name)
}

// scenario generates a scenario of the kind. The default is four correct members with equal links,
// which the kind modifies.
func (k kind) scenario(seed uint64, r *rand.Rand) Scenario {
	s := Scenario{Seed: seed, Kind: k.name, Members: 4, Rounds: 50}
	s.Network = Network{Delay: 10e6, Jitter: 0.1}
	s.Gap = 30e6
	s.SnapshotEvery, s.CheckpointGap = []uint64{8, 8, 8, 32}[seed%4], 1e9
	k.draw(&s, r)
	s.drawMode()
	return s
}

// drawMode turns one seed in eight into a safety test, in which faults never end, and adds network
// faults to it.
func (s *Scenario) drawMode() {
	r := rand.New(rand.NewPCG(s.Seed, 3))
	if r.IntN(8) > 0 {
		return
	}
	s.Safety = true
	if s.forgets() { // a node's events must reach all others before its disk is damaged; see restarts
		return
	}
	s.Storm = s.Storm || r.IntN(2) == 0
	s.Episodes = s.Episodes || r.IntN(2) == 0
	s.Loss = max(s.Loss, pick(r, 0, 0.1, 0.3))
}

// mixed combines faults of all classes.
func mixed(s *Scenario, r *rand.Rand) {
	s.Members = pick(r, 4, 4, 4, 4, 4, 4, 4, 4, 3, 3, 5, 5, 6, 7, 7, 7, 7, 2, 1, 4)
	if r.IntN(60) == 0 {
		s.Members = pick(r, 10, 10, 13)
	}
	s.randomNetwork(r)
	s.Gap = pick(r, s.Delay, 3*s.Delay, 10*s.Delay)
	s.Bursts = r.IntN(4) == 0
	f := faults(s.Members)
	for range f {
		switch r.IntN(8) {
		case 0, 1:
			s.Twins++
		case 2, 3:
			s.Puppets++
		case 4:
			s.Stopped++
		case 5, 6:
			s.Schemers++
		}
	}
	s.Scheme = pick(r, mixable...).name
	s.Episodes = r.IntN(3) > 0
	s.Late = r.IntN(4) == 0
	s.Skew = pick[int64](r, 0, 0, 10e6, 1e9, 3600e9)
	s.Steps = r.IntN(8) == 0
	s.Storm = r.IntN(4) == 0
	if r.IntN(6) == 0 {
		s.Kill = 0.001
		s.Down = 1
		s.Away = 50 * s.Delay
		s.SnapshotEvery = pick[uint64](r, 0, 1, 8)
	}
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// Turns has the parameters of round-robin event creation, which nodes use if they are close
// together and short of processor time.
type Turns struct {
	Turn  int64 // how long a node waits for each member, in ns; 0 disables round robin
	Hasty int   // this many members, the last in the address book, do not use round robin
}

// roundRobin adds round robin to a scenario of any other kind, with waits that range from too short
// to ample.
func roundRobin(s *Scenario, r *rand.Rand) {
	pick(r, faultKinds()...).draw(s, r)
	*s = s.Resized(min(s.Members, 7)) // larger clusters take too long
	s.Turns = Turns{Turn: s.Delay * pick[int64](r, 1, 2, 4), Hasty: pick(r, 0, 0, 0, 1, 2)}
}

// roundRobinWait returns the node's driver.Policy.RoundRobinWait.
func (h *host) roundRobinWait() int64 {
	if h.index >= h.w.sc.Members-h.w.sc.Hasty {
		return 0
	}
	return h.w.sc.Turn
}

// String returns the scenario as a line that Parse reads: each field that is not zero, as
// name=value, with _ for each space in a value.
func (s Scenario) String() string {
	var words []string
	s.fields(func(name string, v reflect.Value) {
		if v.IsZero() {
			return
		}
		text, _ := json.Marshal(v.Interface()) // cannot fail for numbers, booleans and names
		words = append(words, name+"="+strings.ReplaceAll(strings.Trim(string(text), `"`), " ", "_"))
	})
	return strings.Join(words, " ")
}

// Parse parses a line in the format of String.
func Parse(line string) (Scenario, error) {
	s := Scenario{}
	known := map[string]reflect.Value{}
	s.fields(func(name string, v reflect.Value) { known[name] = v })
	for word := range strings.FieldsSeq(line) {
		name, value, _ := strings.Cut(word, "=")
		v, ok := known[strings.ToLower(name)]
		if !ok {
			return Scenario{}, fmt.Errorf("scenario: there is no %q", name)
		}
		if v.Kind() == reflect.String {
			v.SetString(strings.ReplaceAll(value, "_", " "))
		} else if err := json.Unmarshal([]byte(value), v.Addr().Interface()); err != nil {
			return Scenario{}, fmt.Errorf("scenario: %s: %w", word, err)
		}
	}
	if s.Members < 1 || s.Delay < 1 {
		return Scenario{}, errors.New("scenario: members and delay must be above 0")
	}
	return s, nil
}

// fields calls f with every field, which f can set, and its name in lower case.
func (s *Scenario) fields(f func(name string, v reflect.Value)) {
	v := reflect.ValueOf(s).Elem()
	for _, field := range reflect.VisibleFields(v.Type()) {
		if !field.Anonymous {
			f(strings.ToLower(field.Name), v.FieldByIndex(field.Index))
		}
	}
}
