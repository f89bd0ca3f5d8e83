package client

import (
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

const (
	// DialledIDs begins the default prefix of a dialled client's ids. The user's name and a slash follow.
	DialledIDs = "foxmq/"
	// DurableIDs follows a client's prefix in the ids of its durable subscriptions.
	DurableIDs = "durable/"
)

// IsForReplies reports whether a replier may publish on a response topic. The requester must not use
// the replier's rights to give the cluster instructions, or decide who gets a durable subscription.
// The prefixes are those of client ids that the caller knows besides the default ones.
func IsForReplies(name string, prefixes ...string) bool {
	// Only the node knows whether $delayed/ is ordinary, so the topic that it would reach decides.
	for strings.HasPrefix(name, topic.EMQXDelayed) {
		_, name, _ = strings.Cut(name[len(topic.EMQXDelayed):], "/")
	}

	// An embedding program may publish below $foxmq/, where a message can go straight to a bridge.
	reserved := strings.HasPrefix(name, topic.ProgramPrefix) && !strings.HasPrefix(name, topic.ClientPrefix)
	if reserved || topic.IsSystem(name) || topic.IsElection(name) {
		return false
	}

	for _, prefix := range prefixes {
		if strings.HasPrefix(name, prefix+DurableIDs) {
			return false
		}
	}

	rest, dialled := strings.CutPrefix(name, DialledIDs)
	_, belowUser, _ := strings.Cut(rest, "/")
	return !dialled || !strings.HasPrefix(belowUser, DurableIDs)
}
