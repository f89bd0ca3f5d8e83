package replicated

// MayJoin is that of users.Rules.
func (l *Login) MayJoin(user, client, queue, filter string, qos byte) (join, create bool) {
	return l.rules().MayJoin(user, client, queue, filter, qos)
}

// MayTake is that of users.Rules.
func (l *Login) MayTake(user, client, queue, topic string) bool {
	return l.rules().MayTake(user, client, queue, topic)
}

// MayAskReceipt is that of users.Rules.
func (l *Login) MayAskReceipt(user, client, request string, qos byte) bool {
	return l.rules().MayAskReceipt(user, client, request, qos)
}
