package files

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestPollReportsEachChangeOnce(t *testing.T) {
	dir := t.TempDir()
	path, other := filepath.Join(dir, "file"), filepath.Join(dir, "other")
	f := Watch(path)
	when := time.Unix(1, 0)
	look := func(after string, changed bool, want error) {
		t.Helper()
		if got, err := f.Poll(); got != changed || !errors.Is(err, want) {
			t.Errorf("%s: changed %v, %v", after, got, err)
		}
		if got, err := f.Poll(); got || !errors.Is(err, want) {
			t.Errorf("%s, looked at again: changed %v, %v", after, got, err)
		}
	}
	settle := func(path string) {
		t.Helper()
		if err := os.Chtimes(path, when, when); err != nil {
			t.Fatal(err)
		}
	}
	look("never there", false, fs.ErrNotExist)
	write(t, path, "a")
	settle(path)
	look("made", true, nil)
	write(t, path, "aa")
	settle(path)
	look("longer", true, nil)
	when = time.Unix(2, 0)
	settle(path)
	look("later", true, nil)
	write(t, other, "bb")
	settle(other)
	if err := os.Rename(other, path); err != nil {
		t.Fatal(err)
	}
	look("another file", true, nil)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	look("gone", true, fs.ErrNotExist)
}

func TestWatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWatcher()
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		var looks []bool
		w.Reload(t.Context())
		w.Reload(t.Context())
		go func() {
			defer close(done)
			w.Run(ctx, func(force bool) { looks = append(looks, force) })
		}()
		time.Sleep(2*PollInterval + PollInterval/2)
		w.Reload(t.Context())
		synctest.Wait()
		cancel()
		<-done
		if want := []bool{true, false, false, true}; !slices.Equal(looks, want) {
			t.Errorf("looked with force %v, want %v", looks, want)
		}
	})
}

func TestReloadWaitsForThePoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWatcher()
		ctx, cancel := context.WithCancel(t.Context())
		var takes, reloads atomic.Int64
		count := func(force bool) {
			if force {
				time.Sleep(time.Duration(takes.Load()))
				reloads.Add(1)
			}
		}
		go w.Run(ctx, count)
		reload := func(poll, want time.Duration, done int64) {
			t.Helper()
			takes.Store(int64(poll))
			start := time.Now()
			if w.Reload(t.Context()); time.Since(start) != want || reloads.Load() != done {
				t.Errorf("Reload returns after %v and %d reloads, want %v and %d",
					time.Since(start), reloads.Load(), want, done)
			}
		}
		reload(time.Second, time.Second, 1)
		reload(time.Minute, reloadTimeout, 1) // a disk that hangs
		reload(0, reloadTimeout, 1)
		time.Sleep(time.Minute)
		cancel()
		synctest.Wait()
		reload(0, reloadTimeout, 3)

		go w.Run(t.Context(), count) // as when the node starts anew within its process
		synctest.Wait()
		for i := range int64(20) {
			reload(time.Second, time.Second, 5+i) // the request between the two runs is not lost
		}
	})
}

func TestReloadEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWatcher()
		ctx, cancel := context.WithCancel(t.Context())
		var returned atomic.Int32
		for range 2 { // one waits for the poll, the other for room for its request
			go func() { w.Reload(ctx); returned.Add(1) }()
		}
		synctest.Wait()
		cancel()
		if synctest.Wait(); returned.Load() != 2 {
			t.Errorf("%d of 2 calls have returned", returned.Load())
		}
	})
}
