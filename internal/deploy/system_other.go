//go:build !linux

package deploy

import (
	"os"
	"os/exec"
)

// The host's side needs systemd, so on these systems it fails before it calls these functions.

func tryLock(*os.File) bool { return true }

func isLocked(string) bool { return false }

func belongsTo(os.FileInfo, Owner) bool { return false }

func runAs(*exec.Cmd, Owner, []int) {}
