package topic

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// search finds all matches, a few steps at a time. It also returns where it has paused, and after
// how many steps.
func search(names *Names[int], how Search, filter string, slice int) (found, pauses []string, taken int) {
	for after, more := "", true; more; {
		steps := slice
		after, more = names.MatchSome(how, filter, after, &steps, func(name string, _ int) bool {
			found = append(found, name)
			return true
		})
		taken += slice - steps
		pauses = append(pauses, fmt.Sprint(after, " ", taken))
	}
	return found, pauses, taken
}

// A node that has loaded its names must count the same steps as one whose index has often changed.
func TestJumpsDependOnlyOnTheNames(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(wild bool) string {
		var levels []string
		if random.IntN(8) == 0 {
			levels = slices.Repeat([]string{"a"}, deepest-2)
		}
		for range 1 + random.IntN(5) {
			choice := []string{"a", "a!", "", "$a", fmt.Sprint(random.IntN(30)), fmt.Sprint(random.IntN(30))}
			if wild {
				choice = append(choice, "+", "+", "+", "+")
			}
			levels = append(levels, choice[random.IntN(len(choice))])
		}
		if wild && random.IntN(3) == 0 {
			levels = append(levels, "#")
		}
		return strings.Join(levels, "/")
	}

	var running Names[int]
	indexed := 0
	for round := range 40 {
		for range 150 {
			if name := draw(false); name != "" {
				running.Set(name, 0)
			}
		}
		for _, name := range slices.Collect(running.keys()) {
			if random.IntN(40) == 0 || round == 30 && name < "a/a" {
				running.Delete(name)
			}
		}
		if running.cache.index != nil {
			indexed++
		}

		var loaded Names[int]
		for name := range running.All() {
			loaded.Set(name, 0)
		}
		for range 25 {
			filter := draw(true)
			slice := 1 + random.IntN(100)
			want, _, _ := search(&loaded, Walk, filter, math.MaxInt)
			_, wantPauses, _ := search(&loaded, Jump, filter, slice)
			got, pauses, _ := search(&running, Jump, filter, slice)
			if !slices.Equal(got, want) || !slices.Equal(pauses, wantPauses) {
				t.Fatalf("%q finds %q and pauses at %q; want %q and %q", filter, got, pauses, want, wantPauses)
			}
		}
	}
	if indexed < 30 {
		t.Errorf("the index has lasted through only %d rounds", indexed)
	}
}

// numbered returns names in which N is a number, and I and J are its quotient and remainder by 50.
func numbered(pattern string, count int) *Names[int] {
	names := &Names[int]{}
	for n := range count {
		numbers := strings.NewReplacer("N", fmt.Sprint(n), "I", fmt.Sprint(n/50), "J", fmt.Sprint(n%50))
		names.Set(numbers.Replace(pattern), n)
	}
	return names
}

func TestStepsGrowWithTheMatches(t *testing.T) {
	for pattern, filters := range map[string]string{
		"d/N/kN":                         "d/+/k77 +/+/k77 d/+/k77/# d/+/none d/+ +/+ d/+/+/+ +/+/+/+/# +/+/k77/+",
		"N/x/kN":                         "+/x/k77 +/+/k77 +/x +/y/# +/k77",
		"d/N/x/N/kN":                     "d/+/x/+/k77 +/+/x/77/+ +/+/+/77/#",
		"d/I/J/kN":                       "d/+/+/k77 d/+/7/+ d/+/7/k57",
		"d/N/aI/bJ":                      "d/+/a7/+ d/+/+/b7",
		"$d/N/kN":                        "$d/+/k77 +/+/k77",
		"a/b/c/d/e/f/g/h/i/j/k/l/m/N/kN": "a/b/c/d/e/f/g/h/i/j/k/l/m/+/k77",
	} {
		names := numbered(pattern, 2500)
		for filter := range strings.FieldsSeq(filters) {
			found, _, steps := search(names, Jump, filter, 1024)
			if most := 3*freeMisses + (missesPerMatch+4)*len(found); steps > most {
				t.Errorf("%s over %s takes %d steps for %d matches", filter, pattern, steps, len(found))
			}
		}
	}
}

func TestAnIndexExistsOnlyWhileItPays(t *testing.T) {
	const count = 1000
	names := numbered("d/N/kN", count)
	search(names, Jump, "d/+/+", math.MaxInt)
	search(names, Walk, "d/+/k77", math.MaxInt)
	search(names, Cheapest, "d/+/k77", math.MaxInt)
	if names.cache.index != nil {
		t.Fatal("an index was built although no search needs it")
	}

	total := 0
	for n := range count {
		_, _, steps := search(names, Cheapest, fmt.Sprint("d/+/k", n), math.MaxInt)
		total += steps
	}
	if total > 3*freeMisses*count {
		t.Errorf("%d searches take %d steps", count, total)
	}

	for n := range 2 * count {
		names.Set(fmt.Sprint("e/", n), n)
		if kept := names.cache.index != nil; n < count/2 && !kept || n > 3*count/2 && kept {
			t.Fatalf("after %d changes without a search, the index exists: %v", n+1, kept)
		}
	}

	search(names, Jump, "d/+/k77", math.MaxInt)
	for _, name := range slices.Collect(names.keys()) {
		names.Delete(name)
	}
	if names.cache.index != nil {
		t.Error("the index has outlived its names")
	}
}

// builtColumns returns the columns that the index has.
func builtColumns(names *Names[int]) (built []int) {
	for column := range columns {
		if x := names.cache.index; x != nil && x.columns[column] != nil {
			built = append(built, column)
		}
	}
	return built
}

func TestASearchBuildsOnlyWhatItNeeds(t *testing.T) {
	const devices = 12
	names := numbered("d/N/kN", (devices+1)*smallShare)
	for n := range devices {
		names.Set(fmt.Sprint("site7/", n, "/state"), n)
	}

	for _, c := range []struct {
		filter string
		want   []int
	}{
		{"site7/+/alarm", nil},
		{"d/+/k77/#", []int{2}},
		{"+/+/k77", []int{2, byLastLevel}},
	} {
		search(names, Jump, c.filter, math.MaxInt)
		if got := builtColumns(names); !slices.Equal(got, c.want) {
			t.Errorf("after %s the index has the columns %v, want %v", c.filter, got, c.want)
		}
	}
}

func TestRemovingANameThatIsTooShortForTheIndexKeepsTheOthers(t *testing.T) {
	names := numbered("d/N/kN", 100)
	names.Set("short", 0)
	search(names, Jump, "d/+/k77/#", math.MaxInt)
	names.Delete("short")

	got := slices.DeleteFunc(slices.Clone(names.cache.index.names), func(name string) bool { return name == "" })
	if want := slices.Collect(names.keys()); !slices.Equal(got, want) {
		t.Errorf("the index has %q, want %q", got, want)
	}
}

// Short names that come and go must not make a node read the long ones again and again.
func TestChangesPayForEachIndex(t *testing.T) {
	const count, length = 60, 16 << 10
	names := numbered(strings.Repeat("x", length)+"/N/a", count)
	short := slices.Collect(numbered("N", count).keys())

	const rounds = 50
	built := map[*nameIndex]bool{}
	for range rounds {
		search(names, Jump, "+/+/b", math.MaxInt)
		built[names.cache.index] = true

		for _, name := range short {
			names.Set(name, 0)
		}
		for _, name := range short {
			names.Delete(name)
		}
		if x := names.cache.index; x != nil && 3*len(x.names) > 4*count {
			t.Fatalf("the index has %d numbers for %d names", len(x.names), count)
		}
	}

	changed := rounds * 2 * count * weightOf("00")
	if readAgain := (len(built) - 1) * count * length; readAgain > 2*changed {
		t.Errorf("%d indexes have read %d bytes again, for changes that weigh %d", len(built), readAgain, changed)
	}
}

// Each node has its own seed, so texts that share a key on one node must not add steps there.
func TestEqualKeysChangeNoSteps(t *testing.T) {
	var wanted, twin string
	seen := map[uint32]string{}
	for n := 0; twin == ""; n++ { // about 80,000 tries
		wanted = fmt.Sprint(n)
		key := keyOf(1, wanted, 0)
		twin = seen[key]
		seen[key] = wanted
	}

	for _, filter := range []string{"+/" + wanted, "+/" + wanted + "/#"} {
		stepsAmong := func(other string) int {
			names := numbered("N/"+other, 600) // more than a chunk
			names.Set("z/"+wanted, 0)
			found, _, steps := search(names, Jump, filter, math.MaxInt)
			if len(found) != 1 {
				t.Errorf("%s finds %q", filter, found)
			}
			return steps
		}
		if got, want := stepsAmong(twin), stepsAmong(twin+"x"); got != want {
			t.Errorf("%s takes %d steps among levels with the same key, and %d among others", filter, got, want)
		}
	}
}
