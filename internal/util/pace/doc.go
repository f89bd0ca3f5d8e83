// Package pace decides how long to wait: between attempts (Backoff), for a rate (Meter), or until something happens (Signal, Sleep).
//
// A plain rate with a burst, which several goroutines share or wait for, is a Limiter of golang.org/x/time/rate.
//
// # Concurrency
//
// A Signal may be used from any goroutine. A Backoff and a Meter belong to one at a time.
package pace
