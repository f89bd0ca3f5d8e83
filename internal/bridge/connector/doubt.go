package connector

import "errors"

// ErrDoubt marks the outcome of a record that the other side has denied without saying whether it denies all. Its key is tried again
// with up to Doubted records, since the answers to the next ones can tell.
var ErrDoubt = errors.New("denied")

// Doubted is how many records of a key may be denied in a row before the rest is held back.
const Doubted = 8
