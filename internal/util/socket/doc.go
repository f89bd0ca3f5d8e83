// Package socket has low-level helpers for sockets: cheap reads and writes, and the tuning of quic-go's UDP sockets.
//
// On Linux, Read, Write and Poll make their system calls without telling Go's scheduler. An ordinary system call in an idle process
// wakes the runtime's monitor thread, which then polls every 20 µs in case the call blocks. Under light load that costs more than the
// calls themselves. Large writes still use ordinary calls, since the monitor also preempts goroutines that run for long. Descriptors
// must be non-blocking, as those of package net are, and errors are of type syscall.Errno.
//
// All functions are safe for concurrent use.
package socket
