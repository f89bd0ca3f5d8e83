// Package memory tells how much of its memory a process uses, and when it must refuse to take more
// (docs/internals/decisions/0018-capacity.md).
package memory

// The sources of a Limit.
const (
	FromSetting      = "max-memory"
	FromContainer    = "container"
	FromGo           = "GOMEMLIMIT"
	FromAddressSpace = "address space"
	FromMachine      = "RAM"
)

// The marks on a limit, in percent.
const (
	WarnPercent   = 80
	ResumePercent = 85
	RefusePercent = 90
)

// Least is the smallest limit that can be set.
const Least = 64 << 20

// Limit is how much memory a process may use. The zero value means that no limit is known.
type Limit struct {
	Bytes  int64
	Source string
}

// Usage is how much of its memory a process uses. It is zero if no limit is known.
type Usage struct {
	Limit  int64  `json:"limit"`
	Source string `json:"source"` // of the limit

	// Used is the live heap and the stacks, plus the room that is kept free for garbage, for
	// buffers, for a checkpoint and for loading.
	Used int64 `json:"used"`

	// Refusing is true from RefusePercent of the limit until Used is back at ResumePercent.
	Refusing bool `json:"refusing"`
}

// Fit returns the size of a buffer: the usual one, or the given part of the limit if that is less,
// but not less than least.
func (l Limit) Fit(usual, part, least int) int {
	if l.Bytes == 0 {
		return usual
	}
	return int(min(int64(usual), max(l.Bytes/int64(part), int64(least))))
}

// Pressure says what a process must refuse.
type Pressure int32

// The degrees of pressure.
const (
	Enough    Pressure = iota
	Short              // see Usage.Refusing
	Exhausted          // the whole limit is used, so there is no room for exceptions either
)
