package share_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/foxmq/foxmq/internal/util/share"
)

// grab takes as much as the rule allows, in pieces that get smaller down to one unit.
func grab(p *share.Pool, admits func(share.Pool, int64, int64) bool) (held int64) {
	for piece := p.Size; piece > 0; piece /= 2 {
		for admits(*p, held, piece) {
			held, p.Used = held+piece, p.Used+piece
		}
	}
	return held
}

func TestAUserAloneGetsAllButTheReserve(t *testing.T) {
	for size, want := range map[int64]int64{0: 0, 1: 1, 7: 7, 8: 7, 1024: 896, 10_000: 8750, 1 << 30: 896 << 20} {
		if p := share.Of(size, 0); grab(&p, share.Pool.Admits) != want {
			t.Errorf("of %d it gets %d, want %d", size, p.Used, want)
		}
	}
}

func TestRoomIsLeftAfterManyGreedyUsers(t *testing.T) {
	for size, users := range map[int64]int64{1024: 20, 10_000: 150, 1 << 20: 900, 1 << 30: 900} {
		p := share.Of(size, 0)
		for n := int64(1); n <= users; n++ {
			if got := grab(&p, share.Pool.Admits); got < max(1, size/(160*n)) {
				t.Fatalf("user %d gets %d of %d", n, got, size)
			}
		}
	}
}

func TestTheOperatorHasRoomWhenNoUserHas(t *testing.T) {
	for _, size := range []int64{64, 1024, 10_000, 1 << 30} {
		p := share.Of(size, 0)
		for p.Admits(0, 1) {
			grab(&p, share.Pool.Admits)
		}
		if got := grab(&p, share.Pool.AdmitsOperator); got == 0 || p.Used > size {
			t.Errorf("the operator gets %d, and %d of %d are used", got, p.Used, size)
		}
	}
}

func TestLargerHolderIsRefusedFirst(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.Int64Range(0, 1<<40).Draw(t, "size")
		p := share.Of(size, size-rapid.Int64Range(-1, size/4).Draw(t, "free"))
		more := rapid.Int64Range(0, 2*size).Draw(t, "more")
		less, wants := rapid.Int64Range(0, more).Draw(t, "less"), rapid.Int64Range(0, size/8).Draw(t, "wants")
		if p.Admits(more, wants) && (!p.Admits(less, wants) || !p.AdmitsOperator(more, wants) || p.Used+wants > size) {
			t.Fatalf("%+v admits %d more for who holds %d", p, wants, more)
		}
	})
}
