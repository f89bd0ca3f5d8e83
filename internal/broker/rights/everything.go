package rights

// Everything implements users.Rights for the embedding program's own clients.
type Everything struct{}

// MayPublish implements users.Rights.
func (Everything) MayPublish(_, _, _ string, _ byte, _ bool) bool { return true }

// MayBid implements users.Rights.
func (Everything) MayBid(_, _, _ string, _ byte) bool { return true }

// MayAddress implements users.Rights.
func (Everything) MayAddress(_, _, _ string, _ byte, _ bool) bool { return true }

// MayRead implements users.Rights.
func (Everything) MayRead(_, _, _ string, _ byte) (bool, bool) { return true, true }

// MayReceive implements users.Rights.
func (Everything) MayReceive(_, _, _ string) bool { return true }

// MayJoin implements users.Rights.
func (Everything) MayJoin(_, _, _, _ string, _ byte) (bool, bool) { return true, true }

// MayTake implements users.Rights.
func (Everything) MayTake(_, _, _, _ string) bool { return true }

// MayAskReceipt implements users.Rights.
func (Everything) MayAskReceipt(_, _, _ string, _ byte) bool { return true }

// PerClient implements users.Rights.
func (Everything) PerClient(string) []string { return nil }
