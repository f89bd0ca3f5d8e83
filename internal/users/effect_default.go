package users

// A rule that denies # looks as if it left nothing to the default. But # matches no topic that begins
// with $, and neither does any other wildcard, so only the default can deny all of those.

// OpenDollarTopics is the warning about rules for which LeavesDollarTopicsOpen holds.
const OpenDollarTopics = `denying # leaves topics that begin with $ to the default, which allows them`

// LeavesDollarTopicsOpen reports whether a valid list denies an action on #, while the default
// allows. The arguments are those of NewRules.
func LeavesDollarTopicsOpen(list []Rule, open bool) bool {
	if !open {
		return false
	}
	rules, err := NewRules(list, open)
	return err == nil && rules.LeavesDollarTopicsOpen()
}

// LeavesDollarTopicsOpen reports whether the rules deny an action on #, while the default allows.
func (r *Rules) LeavesDollarTopicsOpen() bool { return r.openDenial() != nil }

// openDenial returns a check that denies an action on all ordinary topics while the default allows, or nil.
func (r *Rules) openDenial() *check {
	if !r.Open() {
		return nil
	}

	for _, list := range [][]check{r.publish, r.subscribe} {
		for i := range list {
			c := &list[i]
			if c.cases != allCases || c.exact || !c.covers(verbatim, "#") {
				continue
			}
			if !c.allow {
				return c
			}
			break
		}
	}
	return nil
}
