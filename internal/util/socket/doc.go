// Package socket makes system calls that cannot block, without telling Go's scheduler.
//
// An ordinary system call in a process that was idle wakes the runtime's monitor thread, which then polls every 20 µs in case the
// call blocks. Under light load that costs more than the calls themselves. The monitor also preempts goroutines that run for long,
// so large transfers are made in the ordinary way. Only Linux has this shortcut.
//
// All descriptors must be non-blocking, as those of package net are. Errors are of type syscall.Errno.
package socket
