package tomlfile

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"
)

type limits struct{ Rate int8 }

type level int

func (l *level) UnmarshalText(text []byte) error {
	*l = level(len(text))
	return nil
}

type settings struct {
	Title   string
	Skipped string `toml:"-"`
	When    time.Time
	Level   *level
	Auth    *struct{ Open bool }
	Users   map[string]struct {
		limits
		Name  string `toml:"full-name"`
		Topic []struct{ QoS []int }
	}
	Other any
}

// FuzzDecodeAgreesWithTheLibrary compares what is accepted, and the values.
func FuzzDecodeAgreesWithTheLibrary(f *testing.F) {
	for _, text := range []string{
		"",
		document,
		"TITLE = \"a\\tb\"\nwhen = 2020-01-02T03:04:05Z\nlevel = 'abc'\n[auth]",
		"skipped = 'x'",
		"when = 2020-13-02",
		"[users.a]\nrate = 0x10\nfull-name = 'A'\n[[users.a.topic]]\nqos = [1]\n[users.b]\n[[users.a.topic]]\nqos = []",
		"users = { a = { topic = [{ qos = [1, 2] }, {}] }, b.rate = 1 }",
		"[users]\na.rate = 1\na.topic.qos = [1]\n[users.b.topic]",
		"users.a.rate = 300",
		"users.a.rate = 1.5",
		"users.a.topic = {}",
		"[[auth]]",
		"[title]",
		"title.a = 1",
		"title = []",
		"other = [1, 1e3, true, 1979-05-27, 07:32:00, [{ a.b = 'c' }], []]",
		"[[other.a]]\n[other.a.b]\n[[other.a]]\n[other.a.b]",
		"[a]\n[a]",
		"[a.b]\n[a]\n[a]",
		"a.b = 1\n[a]",
		"a.b = 1\n[a.c]",
		"[a.b]\n[a]\nb.c = 1",
		"[[a]]\n[a]",
		"[a]\n[[a]]",
		"a = []\n[[a]]",
		"a = {}\n[a]",
		"a = {}\n[a.b]",
		"a = {}\na.b = 1",
		"a = { b = 1, b = 2 }",
		"a = [{ b = 1 }, { b = 2 }]",
		"a.b = 1\na = 2",
		"a = 1__0",
		"[users]",
		"users = {}",
		"a = 1\n\n[b",
		"a = [\n1,\n",
		"'' = 1\n\"\" = 2",
		"[users.a]\nrate = 1\n[Users.a]\nfull-name = 'A'",
		"[[other]]\n[[Other.a]]",
		"other.a = 1\nOther.b = 2",
		"[[users.a.topic]]\nqos = [1]\n[[users.a.topic]]\n[users.a.Topic]\nqos = [2]",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		err := Decode("f", data, &settings{})
		if err != nil && strings.Contains(err.Error(), "also written with other capitals") {
			t.Skip("unlike the library, Decode refuses a second spelling between two elements")
		}
		agreesWithTheLibrary(t, data)
	})
}

func agreesWithTheLibrary(t *testing.T, data []byte) {
	for _, fresh := range []func() any{func() any { return &settings{} }, func() any { return &map[string]any{} }} {
		got, want := fresh(), fresh()
		err := Decode("f", data, got)
		wantErr := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(want)
		if errors.Is(err, errDepth) || bytes.Contains(data, []byte("nan")) {
			t.Skip()
		}
		if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, %v; want %+v, %v", data, got, err, want, wantErr)
		}
	}
}

// Earlier releases read their files with the library, which ignores the capitals of a field's name.
func TestAKeyInTwoSpellings(t *testing.T) {
	forms := []string{
		"K=1", "K=[]", "K=[1]", "K=[{qos=[1]}]", "K={qos=[2]}", "K={}", "K.qos=[3]",
		"[K]", "[K]\nqos=[4]", "[[K]]", "[[K]]\nqos=[5]", "[K.b]", "[[K.b]]",
	}
	for key, again := range map[string]string{"other": "Other", "users.a.topic": "users.a.Topic"} {
		for _, first := range forms {
			for _, second := range forms {
				agreesWithTheLibrary(t,
					[]byte(strings.ReplaceAll(first, "K", key)+"\n"+strings.ReplaceAll(second, "K", again)))
			}
		}
	}
}

func TestErrorsOfValuesAndTables(t *testing.T) {
	for in, want := range map[string]string{
		"[users.a]\n\n[users.a]":                 "f:3: table a already exists",
		"[[users.a.topic]]\nqos = [\n1,\n'two']": `f:4: "users.a.topic.qos" cannot be of the type string`,
		"[users]\na = { rate = 300 }":            "f:2: integer value 300 cannot be stored in int8",
		"[users]\na = { nick = 1 }\nb.c.d = 2": "f:2: unknown key \"users.a.nick\"\n" +
			"f:3: unknown key \"users.b.c.d\"",
		"[[other]]\n[Other.a]\n[[other]]": "f:2: Other is also written with other capitals",
		"title = {}":                      `f:1: "title" cannot be of the type table`,
		"\n[[auth]]":                      "f:2: cannot store an array table in a struct",
		"\n" + strings.Repeat("a.", 1000) + "a = 1":  "f:2: " + errDepth.Error(),
		"[" + strings.Repeat("a.", 1000) + "a]":      "f:1: " + errDepth.Error(),
		"other = " + nested("[", "", "]", 1000):      "f:1: " + errDepth.Error(),
		"other = " + nested("{a=", "1", "}", 1000):   "f:1: " + errDepth.Error(),
		"title = 'a'\r\n\r\nlevel = \"unclosed\r\n1": "f:3: ",
	} {
		if err := Decode("f", []byte(in), &settings{}); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.60q: %v, want %s", in, err, want)
		}
	}
}

func nested(open, inner, end string, n int) string {
	return strings.Repeat(open, n) + inner + strings.Repeat(end, n)
}

func TestLocated(t *testing.T) {
	var v struct{ A, B Located[[]string] }
	err := Decode("f", []byte("\n\na = ['x']"), &v)
	if err != nil || v.A.Line != 3 || len(v.A.Value) != 1 || v.B.Line != 0 {
		t.Errorf("%+v, %v", v, err)
	}
}

// shapes are the ways to write many keys: what comes first, an entry, and what comes last.
var shapes = map[string][3]string{
	"tables":             {"", "[users.u%d]\nrate = 1\n", ""},
	"inline tables":      {"[users]\n", "u%d = { rate = 1 }\n", ""},
	"one inline table":   {"users = {", "u%d = { rate = 1 }, ", "last = {} }"},
	"dotted keys":        {"", "users.u%d.rate = 1\n", ""},
	"arrays of tables":   {"", "[[users.u%d.topic]]\nqos = [1]\n", ""},
	"one array":          {"other = [", "{ a = [[%d]] },\n", "]"},
	"unknown keys":       {"", "k%d = 1\n", ""},
	"unknown tables":     {"", "[k%d]\n", ""},
	"a mistake at last":  {"[other]\n", "k%d = 1\n", "k0 = 1"},
	"below a large name": {"[other." + strings.Repeat("n", 100_000) + "]\n", "k%d = 1\n", ""},
}

func written(shape [3]string, entries int) []byte {
	data := []byte(shape[0])
	for i := range entries {
		data = fmt.Appendf(data, shape[1], i)
	}
	return append(data, shape[2]...)
}

func TestMemoryIsInProportion(t *testing.T) {
	for name, shape := range shapes {
		data := written(shape, 10_000)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := Decode("f", data, &settings{})
		Lines(data)
		Expressions(data)
		runtime.ReadMemStats(&after)
		if each := (after.TotalAlloc - before.TotalAlloc) / 10_000; each > 30_000 {
			t.Errorf("%s: %d bytes for each entry", name, each)
		}
		wrong := strings.Contains(name, "unknown") || strings.Contains(name, "mistake")
		if wrong != (err != nil) || len(fmt.Sprint(err)) > 1000 {
			t.Errorf("%s: %.1100v", name, err)
		}
	}
}

// BenchmarkDecode shows that an entry costs about the same in a small document and in a large one.
func BenchmarkDecode(b *testing.B) {
	for name, shape := range shapes {
		for _, entries := range []int{10_000, 100_000} {
			b.Run(fmt.Sprint(name, "/", entries), func(b *testing.B) {
				data := written(shape, entries)
				for b.Loop() {
					_ = Decode("f", data, &settings{})
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*entries), "ns/entry")
			})
		}
	}
}
