package transfer

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// speeds are peers that answer without end, each at so many bytes per second.
type speeds []int

func (s speeds) Request(ctx context.Context, peer int, _ []byte) (io.ReadCloser, error) {
	return io.NopCloser(&steady{ctx, s[peer]}), nil
}

type steady struct {
	ctx  context.Context
	rate int
}

func (s *steady) Read(b []byte) (int, error) {
	n := min(len(b), s.rate)
	pace.Sleep(s.ctx, time.Duration(n)*time.Second/time.Duration(s.rate))
	return n, s.ctx.Err()
}

// fetch reads what peer 0 sends in ten minutes.
func fetch(ctx context.Context, r *Rivals, peers speeds) error {
	answer, err := r.Long(ctx, peers, 0, []int{1, 2}, &LogRequest{})
	if err != nil {
		return err
	}
	defer answer.Close()

	_, err = io.CopyN(io.Discard, answer, int64(600*peers[0]))
	return err
}

func TestSlowPeerIsLeftOnlyForAFasterOne(t *testing.T) {
	for name, c := range map[string]struct {
		peers speeds
		want  error
	}{
		"a thin link":          {speeds{10_000, 30_000, 30_000}, nil},
		"a liar":               {speeds{100_000, 100_000, 1e7}, ErrOutrun},
		"a liar and thin link": {speeds{2 * MinRate, 20_000, 20_000}, ErrOutrun},
		"fast enough":          {speeds{2 * fastRate, 1e9, 1e9}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			err := fetch(t.Context(), &Rivals{}, c.peers)
			if took := time.Since(start); !errors.Is(err, c.want) || err != nil && took > 35*time.Second {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

func TestFastSamplesCannotEndEveryTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Rivals
		for range 6 {
			if fetch(t.Context(), &r, speeds{10_000, 10_000, 1e7}) == nil {
				return
			}
		}
		t.Error("no transfer was completed")
	})
}

// lateRival is like its speeds, but refuses samples before a time.
type lateRival struct {
	speeds
	from time.Time
}

func (l lateRival) Request(ctx context.Context, peer int, request []byte) (io.ReadCloser, error) {
	if request[0] == AskSample && time.Now().Before(l.from) {
		return nil, errors.ErrUnsupported
	}
	return l.speeds.Request(ctx, peer, request)
}

func TestLateSampleEndsOnlyOneLongTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Rivals
		for _, want := range []error{ErrOutrun, nil} {
			peers := lateRival{speeds{10_000, 1e7}, time.Now().Add(5 * time.Minute)}
			answer, err := r.Long(t.Context(), peers, 0, []int{1}, &LogRequest{})
			if err != nil {
				t.Fatal(err)
			}

			if _, err := io.CopyN(io.Discard, answer, 600*10_000); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			answer.Close()
		}
	})
}
