package users

import "github.com/foxmq/foxmq/internal/mqtt/topic"

// AddressAll allows direct messages to all clients. It is the only rule of a superuser.
var AddressAll = Rule{Allow: true, Publish: true, Filter: topic.DirectPrefix + "#"}

// MayAddress is MayPublish for a direct message, which is denied unless a rule allows it. Such a rule names $to, since a wildcard
// does not match that.
func (r *Rules) MayAddress(user, client, topic string, qos byte, retain bool) bool {
	c := r.publishing(names{user, client}, topic, caseOf(qos, retain))
	return c.allow && c != &r.otherwise
}

// MayAddress is Rules.MayAddress with the user's permissions.
func (s *Store) MayAddress(user, client, topic string, qos byte, retain bool) bool {
	return s.permissions.Load().of(user).MayAddress(user, client, topic, qos, retain)
}
