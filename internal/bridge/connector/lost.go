package connector

// Lost reports that the other side has deleted up to count records of a subject, such as "topic orders", before the bridge read
// them. Zero says that it may have deleted some.
func (b Bridge) Lost(subject string, count uint64) {
	if b.Losses != nil {
		b.Losses(subject, count)
	}
}
