package replica

import "bytes"

// InOutline reports whether a record belongs to the outline of a state: its index, the tree over the stream, the bridges, and the
// entries whose keys have the prefix. Load makes a small machine of these records alone, which is only good for reading them.
func InOutline(key []byte, entryPrefix string) bool {
	switch key[0] {
	case recordMeta, recordTree, recordBridge:
		return true
	}
	return key[0] == recordEntry && bytes.HasPrefix(key[1:], []byte(entryPrefix))
}
