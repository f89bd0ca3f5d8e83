//go:build unix && !linux

package socket

import "syscall"

// Read calls read(2).
func Read(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }

// Write calls write(2).
func Write(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }
