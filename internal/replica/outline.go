package replica

import "bytes"

// InOutline reports whether a record is one of the few that describe a state's history: the index, the tree over the stream, the bridges,
// and the entries whose keys have the prefix. Load can make a small state machine from these records alone, which may only be read.
func InOutline(key []byte, entryPrefix string) bool {
	switch key[0] {
	case recordMeta, recordTree, recordBridge:
		return true
	}
	return key[0] == recordEntry && bytes.HasPrefix(key[1:], []byte(entryPrefix))
}
