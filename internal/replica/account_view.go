package replica

// AccountUsers is the unordered sequence of the users who hold something or have a quota. Long
// names are shortened as by UserNamed.
func (m *Machine) AccountUsers(yield func(string) bool) {
	for h := range m.accounts.byHolder {
		if h.Kind == UserHolder && !yield(h.Name) {
			return
		}
	}
}

// HasAccount reports whether a user holds something or has a quota.
func (m *Machine) HasAccount(user string) bool { return m.accounts.byHolder[UserNamed(user)] != nil }
