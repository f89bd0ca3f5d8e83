package trial

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

// diskSize is the size of a node's file system. Its image is a sparse file.
const diskSize = 2 << 30

// CanMount returns an error if this machine cannot give each node its own file system. That
// requires root, loop devices and mkfs.ext4.
func CanMount(t testing.TB) error {
	dir := filepath.Join(t.TempDir(), "disk")
	if err := mount(dir); err != nil {
		return err
	}
	return syscall.Unmount(dir, syscall.MNT_DETACH)
}

// mountDisks returns a directory with a file system for each node.
func mountDisks(t testing.TB, nodes int) string {
	t.Helper()
	base := t.TempDir()
	for i := range nodes {
		dir := filepath.Join(base, strconv.Itoa(i))
		kit.Must(t, mount(dir))
		t.Cleanup(func() {
			if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
				t.Error(err)
			}
		})
	}
	return base
}

// mount creates the directory dir and mounts an empty ext4 file system on it.
func mount(dir string) error {
	image := dir + ".img"
	err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, diskSize))
	if err != nil {
		return err
	}
	for _, args := range [][]string{
		{"mkfs.ext4", "-q", "-m", "0", "-N", "8192", "-J", "size=8", image},
		{"mount", "-o", "loop", image, dir},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", args[0], err, out)
		}
	}
	return os.Remove(filepath.Join(dir, "lost+found"))
}

// HarmDisk injects a disk fault, one of DiskKinds, into a node. The fault lasts until mend is
// called or the test ends.
func (tr *Trial) HarmDisk(kind string, node int) (mend func()) {
	tr.t.Helper()
	if !tr.config.Disks {
		tr.t.Fatalf("the fault %q needs Config.Disks", kind)
	}
	harm := Fill
	if kind == Hang {
		harm = freeze
	}
	mend = sync.OnceFunc(harm(tr.t, tr.DataDir(node)))
	tr.t.Cleanup(mend)
	return mend
}

// Fill fills the file system of a directory, and returns a function that frees the space again.
func Fill(t testing.TB, dir string) (remove func()) {
	t.Helper()
	file, err := os.CreateTemp(dir, "filling")
	kit.Must(t, err)
	defer file.Close()

	kit.Must(t, takeFreeSpace(file))
	return func() {
		// The node may have moved its data directory.
		if err := os.Remove(file.Name()); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Error(err)
		}
	}
}

// KeepFull fills a node's disk, and also takes the space that becomes free later. Otherwise a node
// that has old log or history removes them, and goes on.
func (tr *Trial) KeepFull(node int) (remove func()) {
	t := tr.t
	t.Helper()
	if !tr.config.Disks {
		t.Fatal("KeepFull needs Config.Disks")
	}

	file, err := os.CreateTemp(tr.DataDir(node), "filling")
	kit.Must(t, err)
	kit.Must(t, takeFreeSpace(file))

	ctx, stop := context.WithCancel(t.Context())
	var filler errgroup.Group
	filler.Go(func() (err error) {
		for err == nil && pace.Sleep(ctx, 20*time.Millisecond) {
			err = takeFreeSpace(file)
		}
		return err
	})

	remove = sync.OnceFunc(func() {
		stop()
		if err := errors.Join(filler.Wait(), file.Close(), os.Remove(file.Name())); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(remove)
	return remove
}

// takeFreeSpace extends a file until its file system is full.
func takeFreeSpace(file *os.File) error {
	end, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}

	for size := int64(64 << 20); size > 0; {
		switch err := syscall.Fallocate(int(file.Fd()), 0, end, size); {
		case err == nil:
			end += size
		case errors.Is(err, syscall.ENOSPC):
			size /= 2
		case !errors.Is(err, syscall.EINTR):
			return err
		}
	}
	return nil
}

// freeze makes all writes to the file system mounted at dir hang until thaw is called. A process
// that hangs in such a write cannot be killed, so the file system must never stay frozen. A
// separate shell therefore unfreezes it, even if the test is killed.
func freeze(t testing.TB, dir string) (thaw func()) {
	t.Helper()
	const script = `trap '' INT TERM HUP PIPE; mountpoint -q "$1" && fsfreeze -f "$1" || exit; echo frozen; read _; fsfreeze -u "$1"`
	cmd := exec.Command("sh", "-c", script, "sh", dir)
	cmd.Stderr = os.Stderr
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	kit.Must(t, errors.Join(errIn, errOut, cmd.Start()))
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatalf("cannot freeze %s: %v", dir, cmd.Wait())
	}
	return func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			t.Error(err)
		}
	}
}
