package speed

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// stages are the rows of the table of CPU time.
var stages = []string{
	"read", "pool", "sign", "log", "send", "receive", "verify", "insert", "decide", "apply", "write",
	quicLoop, nodeLoop, collector, scheduler, unknown,
}

const (
	quicLoop  = "QUIC's timers and loop"
	nodeLoop  = "the node's loop"
	collector = "garbage collection"
	scheduler = "Go's scheduler"
	unknown   = "other"
)

// rule assigns frames to a row.
type rule struct {
	row    string
	frames *regexp.Regexp
}

// rules has groups of falling precedence. A stack belongs to the innermost frame that a rule of the
// group matches, so system calls and libraries count for their callers. Our code is matched by
// package and file rather than by function, and the last group takes whole packages: a new or
// renamed file is counted nearby.
var rules = [][]rule{{
	{collector, regexp.MustCompile(` runtime\.(gcBgMarkWorker|gcAssistAlloc|gcStart|bgsweep|bgscavenge)`)},
	{"sign", regexp.MustCompile(`(ecdsa|foxmq/internal/)\S*\.[sS]ign(ASN1)? `)},
	{"verify", regexp.MustCompile(`ecdsa\.Verify`)},
}, {
	{"read", regexp.MustCompile(`/broker/receive\w*\.go|/netio/arrivals\.go|netio\.\(\*Source\)\.(Next|Read) `)},
	{"pool", regexp.MustCompile(`internal/node/txpool/|/driver/create\.go`)},
	{"log", regexp.MustCompile(`internal/store/|/node/persist\.go|/node/checkpointer\.go`)},
	{"send", regexp.MustCompile(`/gossip\.\S*(?i:send|write)|quic-go\.\S*(sendQueue|triggerSending)`)},
	{"receive", regexp.MustCompile(`/gossip\.\S*(?i:receive|read)|quic-go\.\S*(listen|handlePackets)`)},
	{"verify", regexp.MustCompile(`internal/consensus/verify/`)},
	{"decide", regexp.MustCompile(`/consensus/election\.go|/consensus/order\.go`)},
	{"insert", regexp.MustCompile(`/consensus/engine\.go|/driver/intake\.go`)},
	{"apply", regexp.MustCompile(`/node/applier/|/replica/machine\.go|/broker/dispatch\w*\.go`)},
	{"write", regexp.MustCompile(`/broker/outbox_write\.go`)},
	{nodeLoop, regexp.MustCompile(`/node/loop\w*\.go`)},
}, {
	{"read", regexp.MustCompile(`internal/broker/`)},
	{quicLoop, regexp.MustCompile(`quic-go|internal/gossip/`)},
	{nodeLoop, regexp.MustCompile(`internal/node/`)},
	{scheduler, regexp.MustCompile(` runtime\.(mcall|schedule|mstart|morestack|_System)`)},
}}

// across are costs that several stages have.
var across = []rule{
	{
		"… of this in system calls",
		regexp.MustCompile(`Syscall| runtime\.(futex|usleep|osyield|madvise|tgkill|write1|read) `),
	},
	{"… in P-256", regexp.MustCompile(`nistec|ecdsa|[pP]256`)},
	{"… in SHA-256", regexp.MustCompile(`sha256|util/merkle`)},
	{"… in copying and allocating", regexp.MustCompile(` runtime\.(memmove|mallocgc)`)},
}

func stageOf(frames []string) string {
	for _, group := range rules {
		for _, frame := range frames {
			for _, r := range group {
				if r.frames.MatchString(frame) {
					return r.row
				}
			}
		}
	}
	return unknown
}

// stageCells divides the measured CPU seconds of a message among the stages, in proportion to
// their samples.
func stageCells(stacks []stack, perMessage float64) (cells []cell) {
	const all = "**all**"
	samples := map[string]float64{}
	for _, s := range stacks {
		samples[all] += s.samples
		samples[stageOf(s.frames)] += s.samples
	}
	rows := append(slices.Clone(stages), all)
	for _, r := range across {
		rows = append(rows, r.row)
		for _, s := range stacks {
			if slices.ContainsFunc(s.frames, r.frames.MatchString) {
				samples[r.row] += s.samples
			}
		}
	}
	for _, name := range rows {
		text := "-"
		if share := samples[name] / samples[all]; share > 0 {
			text = fmt.Sprintf("%s µs, %.0f %%", number(share*perMessage*1e6), 100*share)
		}
		cells = append(cells, cell{name, text})
	}
	return append(cells, cell{"samples", count(samples[all])})
}

// TestRulesNameSourceFiles fails if a file or folder that a rule names has been renamed: its time
// would move to another row unnoticed.
func TestRulesNameSourceFiles(t *testing.T) {
	var paths []string
	check(t, filepath.WalkDir("../../internal", func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, filepath.ToSlash(path))
		return err
	}))
	for _, r := range slices.Concat(rules...) {
		for part := range strings.SplitSeq(r.frames.String(), "|") {
			if !strings.HasSuffix(part, `\.go`) && !strings.HasSuffix(part, "/") {
				continue // it names a function
			}
			if !slices.ContainsFunc(paths, regexp.MustCompile(part).MatchString) {
				t.Errorf("row %q: no source file matches %s", r.row, part)
			}
		}
	}
}

func TestStageOf(t *testing.T) {
	const (
		call  = " syscall.Syscall syscall/syscall_linux.go"
		loop  = " f foxmq/internal/node/loop.go"
		store = " f foxmq/internal/store/log.go"
		fresh = " f foxmq/internal/node/new.go"
	)
	for want, frames := range map[string][]string{
		"log":     {call, fresh, store, loop},
		collector: {" runtime.gcAssistAlloc runtime/mgcmark.go", store},
		"sign":    {" crypto/ecdsa.Sign crypto/ecdsa/ecdsa_legacy.go", loop},
		nodeLoop:  {call, fresh},
		unknown:   {call},
	} {
		if got := stageOf(frames); got != want {
			t.Errorf("%q: got %s, want %s", frames, got, want)
		}
	}
}
