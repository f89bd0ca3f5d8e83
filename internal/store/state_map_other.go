//go:build !linux

package store

import "go.etcd.io/bbolt"

// AddressSpace reports no limit on this system. If there is one, the first attempt to map the state
// file fails, and the file is mapped again with a smaller size.
func AddressSpace() uint64 { return unlimited }

// allowReadAhead has an effect only on Linux.
func allowReadAhead(*bbolt.Tx) (stop func()) { return func() {} }
