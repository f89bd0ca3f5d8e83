// Package pace decides how long to wait: between attempts (Backoff), to keep to a rate (Meter), or until something happens (Signal,
// Sleep). For a plain rate with a burst, use a Limiter of golang.org/x/time/rate.
//
// A Signal is safe for concurrent use; a Backoff and a Meter are not.
package pace
