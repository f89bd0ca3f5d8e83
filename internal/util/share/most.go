package share

// Most returns how much a user may hold in all if the others keep what they have. It is never less
// than what the user holds.
func (p Pool) Most(held int64) int64 {
	admitted, refused := int64(0), p.Size+1
	for refused-admitted > 1 {
		wants := (admitted + refused) / 2
		if p.Admits(held, wants) {
			admitted = wants
		} else {
			refused = wants
		}
	}
	return held + admitted
}
