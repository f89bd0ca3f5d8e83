package inproc_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/foxmq/foxmq/internal/listener/inproc"
	"github.com/foxmq/foxmq/internal/mqtt"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestBytesArriveInOrder sends more than a pipe holds both ways at once, in pieces of all sizes.
func TestBytesArriveInOrder(t *testing.T) {
	program, broker := inproc.New("test")
	var all sync.WaitGroup
	for seed, ends := range [][2]net.Conn{{program, broker}, {broker, program}} {
		sent := make([]byte, 3<<20)
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		for i := range sent {
			sent[i] = byte(r.Uint32())
		}
		all.Go(func() {
			for rest := sent; len(rest) > 0; {
				n := min(len(rest), r.IntN(400_000))
				if written, err := ends[0].Write(rest[:n]); err != nil || written != n {
					t.Errorf("wrote %d of %d: %v", written, n, err)
					return
				}
				rest = rest[n:]
			}
		})
		all.Go(func() {
			got := make([]byte, len(sent))
			if _, err := io.ReadFull(ends[1], got); err != nil || !bytes.Equal(got, sent) {
				t.Errorf("got something else, %v", err)
			}
		})
	}
	all.Wait()
}

func TestBytesWrittenBeforeCloseAreRead(t *testing.T) {
	program, broker := inproc.New("test")
	if _, err := broker.Write([]byte("last words")); err != nil {
		t.Fatal(err)
	}
	broker.Close()
	got, err := io.ReadAll(program)
	if err != nil || string(got) != "last words" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := program.Write([]byte("x")); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("write to who has closed: %v", err)
	}
	if _, err := broker.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read after close: %v", err)
	}
	if _, err := broker.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("write after close: %v", err)
	}
}

func TestCloseEndsBlockedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		program, broker := inproc.New("test")
		var all sync.WaitGroup
		all.Go(func() {
			if _, err := program.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("read: %v", err)
			}
		})
		all.Go(func() {
			if _, err := program.Write(make([]byte, 1<<20)); !errors.Is(err, io.ErrClosedPipe) {
				t.Errorf("write: %v", err)
			}
		})
		synctest.Wait()
		broker.Close()
		all.Wait()
	})
}

func TestTheProgramsCloseWaitsForTheBrokerButNotForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		program, broker := inproc.New("test")
		closed := make(chan error, 1)
		go func() { closed <- program.Close() }()
		if synctest.Wait(); len(closed) > 0 {
			t.Error("Close has not waited for the broker")
		}
		broker.Close()
		if synctest.Wait(); len(closed) == 0 {
			t.Error("Close still waits after the broker has closed")
		}
		ignored, _ := inproc.New("test")
		ignored.Close() // the test fails with a deadlock if this never returns
	})
}

func TestDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		program, broker := inproc.New("test")
		defer program.Close()
		defer broker.Close()
		expect := func(what string, after time.Duration, f func() error) {
			t.Helper()
			start := time.Now()
			if err := f(); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != after {
				t.Errorf("%s: %v after %v, want a passed deadline after %v", what, err, time.Since(start), after)
			}
		}
		read := func() error { _, err := program.Read(make([]byte, 1)); return err }
		write := func() error { _, err := program.Write(make([]byte, 1<<20)); return err }
		program.SetReadDeadline(time.Now().Add(time.Second))
		program.SetWriteDeadline(time.Now().Add(3 * time.Second))
		expect("read", time.Second, read)
		expect("read again", 0, read)
		expect("write", 2*time.Second, write)
		program.SetReadDeadline(time.Now().Add(time.Hour))
		time.AfterFunc(time.Second, func() { program.SetReadDeadline(time.Now().Add(time.Minute)) })
		expect("brought forward while it is waited for", time.Minute+time.Second, read)
		program.SetReadDeadline(time.Now().Add(time.Second))
		time.AfterFunc(time.Second/2, func() { program.SetReadDeadline(time.Now().Add(time.Minute)) })
		expect("put off while it is waited for", time.Minute+time.Second/2, read)
		program.SetReadDeadline(time.Time{})
		time.AfterFunc(time.Hour, func() { broker.Write([]byte("x")) })
		if err := read(); err != nil {
			t.Errorf("without a deadline: %v", err)
		}
		broker.Write([]byte("x"))
		program.SetReadDeadline(time.Unix(0, 1))
		expect("passed, though there is something to read", 0, read)
	})
}

func TestTheProgramLearnsWhatBecameOfItsPublishes(t *testing.T) {
	program, broker := inproc.New("test")
	broker.Ordered(mqtt.Success, 1, 0, time.Now()) // nobody wants to know
	var codes []mqtt.ReasonCode
	var places []uint64
	program.OnOrdered(func(code mqtt.ReasonCode, index uint64, _ uint32, _ time.Time) {
		codes, places = append(codes, code), append(places, index)
	})
	broker.Ordered(mqtt.Success, 7, 0, time.Now())
	broker.Ordered(mqtt.NotAuthorized, 0, 0, time.Time{})
	if len(codes) != 2 || codes[0] != mqtt.Success || places[0] != 7 || codes[1] != mqtt.NotAuthorized {
		t.Errorf("got %v %v", codes, places)
	}
	if broker.Program() != "test" || broker.RemoteAddr().String() != "test" {
		t.Errorf("the broker sees %q at %s", broker.Program(), broker.RemoteAddr())
	}
}

func BenchmarkPipe(b *testing.B) {
	program, broker := inproc.New("test")
	defer program.Close()
	b.SetBytes(1000)
	go func() {
		piece := make([]byte, 1000)
		for {
			if _, err := program.Write(piece); err != nil {
				return
			}
		}
	}()
	piece := make([]byte, 1000)
	for b.Loop() {
		if _, err := io.ReadFull(broker, piece); err != nil {
			b.Fatal(err)
		}
	}
}
