package replica

// levelWithPlace is the first level at which the state includes the places of queued messages.
const levelWithPlace = 3

// Places reports whether subscriptions may request places.
func (m *Machine) Places() bool { return m.level >= levelWithPlace }

// Place is the position in the stream at which a message was published. Index is 0 if it is unknown, because the
// message was queued before the machine reached levelWithPlace.
type Place struct {
	Index uint64
	Gaps  int64 // Result.Gaps at that index
}

// place returns the place of the transaction being applied.
func (m *Machine) place() Place {
	if m.level < levelWithPlace {
		return Place{}
	}
	return Place{m.index, m.gaps}
}

// placeOf returns the place of a retained message.
func (m *Machine) placeOf(r *Retained) Place {
	if m.level < levelWithPlace {
		return Place{}
	}
	return Place{r.Index, r.Gaps}
}

// placeRetained makes sure that retained messages are sent with their place from now on. Queued messages do not change.
func (m *Machine) placeRetained() {
	for _, e := range m.retained.topics.All() {
		if e.body != nil {
			e.body = nil
			m.changes.touch(e)
		}
	}
}

// appendPlaced appends the numbers with which a record starts, preceded by 0 and the place if there is one. No such
// record starts with 0 otherwise.
func appendPlaced(dst []byte, p Place, numbers ...uint64) []byte {
	if (p != Place{}) {
		dst = appendNumbers(dst, 0, p.Index, uint64(p.Gaps))
	}
	return appendNumbers(dst, numbers...)
}

// placed reads the place that appendPlaced may have written before the numbers.
func (l *loader) placed() (p Place) {
	if rest := l.decoder.rest; len(rest) == 0 || rest[0] != 0 {
		return Place{}
	}
	l.decoder.uvarint()
	p = Place{l.past(), l.time()}
	l.check(l.machine.level >= levelWithPlace, "place below its level")
	return p
}

// gaps reads the Gaps field of a retained message.
func (l *loader) gaps() int64 {
	if rest := l.decoder.rest; len(rest) == 0 || rest[0] != 0 {
		return 0
	}
	l.decoder.uvarint()
	gaps := l.time()
	l.check(gaps > 0 && l.machine.level >= levelWithPlace, "gaps of a retained message")
	return gaps
}
