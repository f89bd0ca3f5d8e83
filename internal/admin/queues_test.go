package admin

import (
	"math"
	"net/http"
	"strings"
	"testing"
)

func TestQueueErrorsNameTheCause(t *testing.T) {
	for _, test := range []struct {
		name     string
		settings QueueSettings
		want     string
	}{
		{"", QueueSettings{}, "name: want one such as jobs"},
		{"a/b", QueueSettings{}, "name: want one such as jobs, without /"},
		{"j.dead", QueueSettings{}, "name: the ending .dead is reserved"},
		{strings.Repeat("j", 999), QueueSettings{}, "name: it has 999 bytes"},
		{"j", QueueSettings{Filter: "jobs/#/x"}, `filter: "jobs/#/x" is not a topic filter`},
		{"j", QueueSettings{Filter: "$foxmq/presence/#"}, "filter: only subscribers get presence"},
		{"j", QueueSettings{Filter: "$queue/j/a"}, "filter: $queue/ is for subscribing"},
		{"j", QueueSettings{Filter: "$to/a"}, "filter: a message below $to/"},
		{"j", QueueSettings{Filter: strings.Repeat("/", 198)}, "filter: it has 199 levels; want at most 198"},
		{"j", QueueSettings{Filter: strings.Repeat("a", 65_001)}, "filter: it has 65001 bytes"},
		{"j", QueueSettings{Filter: strings.Repeat("a", 70_000)}, "filter: it has 70000 bytes"},
		{"j", QueueSettings{AtLimit: "block"}, "at_limit: want"},
		{"j", QueueSettings{MaxMessages: math.MaxUint32}, "max_messages: want"},
		{"j", QueueSettings{MaxBytes: math.MaxInt64}, "max_bytes: want"},
		{"j", QueueSettings{MaxBytes: -1}, "max_bytes: want"},
		{"j", QueueSettings{MaxAttempts: math.MaxUint32}, "max_attempts: want"},
		{"j", QueueSettings{Prefetch: math.MaxUint32}, "prefetch: want"},
		{"j", QueueSettings{Backoff: 1e6}, "backoff: want"},
		{"j", QueueSettings{MaxBackoff: math.MaxUint32}, "max_backoff: want"},
		{"j", QueueSettings{AckDeadline: 1e6}, "ack_deadline: want"},
	} {
		got := describe(Queues{}.Set(t.Context(), test.name, test.settings))
		if got.Status != http.StatusBadRequest || !strings.HasPrefix(got.Message, test.want) {
			t.Errorf("got %d %q, want 400 %q", got.Status, got.Message, test.want)
		}
	}
}

func TestQueueSettingsWarnOfSurprises(t *testing.T) {
	queues := map[string]QueueSettings{
		"plain": {Backoff: math.MaxUint32, MaxBackoff: 300},
		"slow":  {Backoff: 60, MaxBackoff: 300},
	}
	for _, test := range []struct {
		name     string
		settings QueueSettings
		want     string
	}{
		{"new", QueueSettings{Filter: "t"}, "it drops new jobs"},
		{"new", QueueSettings{Filter: "t", AtLimit: "refuse"}, ""},
		{"plain", QueueSettings{Filter: "t"}, ""},
		{"plain", queues["plain"], ""},
		{"plain", QueueSettings{MaxBackoff: 9}, "no effect"},
		{"plain", QueueSettings{Backoff: 301}, "limits the back-off to 300 s"},
		{"slow", QueueSettings{MaxBackoff: 9}, "limits the back-off to 9 s"},
		{"slow", QueueSettings{MaxBackoff: 60}, ""},
	} {
		got := strings.Join(test.settings.Warnings(queues[test.name]), "; ")
		if !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s with %+v: got %q, want %q", test.name, test.settings, got, test.want)
		}
	}
}

func TestQueueTimesAreWholeSecondsOrOff(t *testing.T) {
	var s QueueSettings
	err := s.ParseTimes("off", "", "2m")
	if err != nil || s != (QueueSettings{Backoff: math.MaxUint32, AckDeadline: 120}) {
		t.Errorf("got %+v, %v", s, err)
	}

	for _, bad := range [][3]string{{"0"}, {"1.5s"}, {"2d"}, {1: "off"}, {2: "soon"}} {
		if s.ParseTimes(bad[0], bad[1], bad[2]) == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func TestAnInterruptedRequestSaysHowFarItGot(t *testing.T) {
	answer := describe(withProgress(ErrNoQueue, "messages", 7))
	if answer.Status != http.StatusNotFound || !strings.HasSuffix(answer.Message, "before: 7)") {
		t.Errorf("the answer is %+v", answer)
	}
	if err := withProgress(nil, "messages", 7); err != nil {
		t.Error(err)
	}
}
