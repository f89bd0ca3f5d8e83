package replica

// SubscriptionCost returns the estimated memory of a subscription in bytes. Brokers count those of local sessions in the same way.
func SubscriptionCost(filter string) int { return subscriptionCost(filter) }
