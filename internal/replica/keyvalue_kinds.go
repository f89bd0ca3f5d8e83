package replica

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// From level.CheckedEntries on, a Put can store only a user or an erasure. Other entries from
// before that level stay in the state, but cannot change, and count towards no limit.
// CeilingSpace and UnorderedKey describe two more kinds, of a later level.
const (
	// UserSpace is the prefix of the keys of users.
	UserSpace = "user/"

	// ErasureSpace is the prefix of the keys of erasures.
	ErasureSpace = "erased/"
	// ErasureKey is the format of an erasure's key. It takes the index and the number of the
	// message.
	ErasureKey = ErasureSpace + "%d.%d"
)

func (e *KeyValue) isUser() bool { return strings.HasPrefix(e.Key, UserSpace) }

// isErasure reports whether the entry erases a message at an earlier index. It accepts only one key
// for each message and only one value, so that limiting the number of erasures also limits their
// size.
func (e *KeyValue) isErasure() bool {
	name, found := strings.CutPrefix(e.Key, ErasureSpace)
	if !found || !bytes.Equal(e.Value, []byte{1}) {
		return false
	}

	// A number that does not parse fails the comparison of the keys.
	indexText, numberText, _ := strings.Cut(name, ".")
	index, _ := strconv.ParseUint(indexText, 10, 64)
	number, _ := strconv.ParseUint(numberText, 10, 32)
	return index > 0 && index < e.Index && e.Key == fmt.Sprintf(ErasureKey, index, number)
}

// UsersMayFit reports whether so many more users, whose keys and values have that many bytes, can fit
// into a state with the given counted bytes and memory bound. If it is wrong, it says yes.
func UsersMayFit(count, size, counted, bound int64) bool {
	return size+count*entryMemory <= max(bound-counted, bound/settingsFraction, smallPool)
}
