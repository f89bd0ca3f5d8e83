package reference

// Begin sets the round and the consensus time, in ns, after which the graph starts. It must be
// called before the first Insert.
func (o *Oracle) Begin(round uint64, time int64) {
	o.pending, o.ancient, o.last = round+1, round+1, time
}

// Err returns the error that stopped ordering for good, or nil.
func (o *Oracle) Err() error { return o.err }
