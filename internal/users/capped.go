package users

// Capped implements Rights that may change, and may have a ceiling. The function returns both as
// they are now. An action is allowed only if both allow it; a nil ceiling allows everything.
type Capped func() (rights Rights, ceiling *Rules)

// MayPublish implements Rights.
func (c Capped) MayPublish(user, client, topic string, qos byte, retain bool) bool {
	rights, ceiling := c()
	return rights.MayPublish(user, client, topic, qos, retain) &&
		(ceiling == nil || ceiling.MayPublish(user, client, topic, qos, retain))
}

// MayBid implements Rights.
func (c Capped) MayBid(user, client, topic string, qos byte) bool {
	rights, ceiling := c()
	return rights.MayBid(user, client, topic, qos) && (ceiling == nil || ceiling.MayBid(user, client, topic, qos))
}

// MayAddress implements Rights.
func (c Capped) MayAddress(user, client, topic string, qos byte, retain bool) bool {
	rights, ceiling := c()
	return rights.MayAddress(user, client, topic, qos, retain) &&
		(ceiling == nil || ceiling.MayAddress(user, client, topic, qos, retain))
}

// MayRead implements Rights.
func (c Capped) MayRead(user, client, filter string, qos byte) (some, all bool) {
	rights, ceiling := c()
	some, all = rights.MayRead(user, client, filter, qos)
	if ceiling == nil {
		return some, all
	}

	someBelow, allBelow := ceiling.MayRead(user, client, filter, qos)
	return some && someBelow, all && allBelow
}

// MayReceive implements Rights.
func (c Capped) MayReceive(user, client, topic string) bool {
	rights, ceiling := c()
	return rights.MayReceive(user, client, topic) && (ceiling == nil || ceiling.MayReceive(user, client, topic))
}

// PerClient implements Rights.
func (c Capped) PerClient(user string) []string {
	rights, ceiling := c()
	filters := rights.PerClient(user)
	if ceiling != nil {
		filters = append(filters, ceiling.PerClient(user)...)
	}
	return filters
}

// MayJoin implements Rights.
func (c Capped) MayJoin(user, client, queue, filter string, qos byte) (join, create bool) {
	rights, ceiling := c()
	join, create = rights.MayJoin(user, client, queue, filter, qos)
	if ceiling == nil {
		return join, create
	}

	joinBelow, createBelow := ceiling.MayJoin(user, client, queue, filter, qos)
	return join && joinBelow, create && createBelow
}

// MayTake implements Rights.
func (c Capped) MayTake(user, client, queue, topic string) bool {
	rights, ceiling := c()
	return rights.MayTake(user, client, queue, topic) && (ceiling == nil || ceiling.MayTake(user, client, queue, topic))
}

// MayAskReceipt implements Rights.
func (c Capped) MayAskReceipt(user, client, request string, qos byte) bool {
	rights, ceiling := c()
	return rights.MayAskReceipt(user, client, request, qos) &&
		(ceiling == nil || ceiling.MayAskReceipt(user, client, request, qos))
}

// Within returns rights that also each of the ceilings limits, in the form of a Capped's result.
func Within(rights Rights, ceilings []*Rules) (Rights, *Rules) {
	if len(ceilings) == 0 {
		return rights, nil
	}
	if others := ceilings[1:]; len(others) > 0 {
		return Capped(func() (Rights, *Rules) { return Within(rights, others) }), ceilings[0]
	}
	return rights, ceilings[0]
}
