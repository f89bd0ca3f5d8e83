package mosquitto

import (
	"runtime"
	"slices"
	"strings"
	"sync"
	"weak"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
)

// Mosquitto fills a client's ID into the patterns as text, so each client has a list of its own.
// For ordinary IDs, the placeholder %c of users.Rule decides the same. Then one list serves all
// clients of a user.

const (
	// maxUnshared is the length up to which a list costs too little to be shared.
	maxUnshared = 16
	// maxOrdinary is the length of names and patterns up to which no filled-in filter is too long.
	maxOrdinary = 256
)

// Shared has the rules that several clients of a user have in common. It is immutable.
type Shared struct {
	List         []users.Rule // valid, and not nil; %c stands for the client ID
	closed, open func() *users.Rules
}

// Rules returns the result of users.NewRules for the list.
func (s *Shared) Rules(open bool) *users.Rules {
	if open {
		return s.open()
	}
	return s.closed()
}

func newShared(list []users.Rule) *Shared {
	compile := func(open bool) func() *users.Rules {
		return sync.OnceValue(func() *users.Rules {
			rules, _ := users.NewRules(list, open) // acl.rules returns only valid ones
			return rules
		})
	}
	return &Shared{List: list, closed: compile(false), open: compile(true)}
}

// Shared returns rules that decide for the client as those of Rules do. It returns nil if they are
// few, or if the client needs a list of its own.
func (f *Files) Shared(user, client string) *Shared {
	a := f.rights.Load()
	if a == nil || a.of(user).len()+a.patterns.len() <= maxUnshared || !a.sharing.admits(user, client) {
		return nil
	}
	return a.sharing.get(user, func() []users.Rule { return a.rulesOfAnyClient(f.version, user) })
}

// sharing has the shared rules of one version of an ACL file.
type sharing struct {
	byClient bool // a pattern has %c
	unusual  bool // isUnusual holds for one of those

	mu     sync.Mutex
	byUser map[string]weak.Pointer[Shared] // weak, since a source may admit any number of names
}

func (s *sharing) read(patterns *rights) {
	for _, r := range slices.Concat(patterns.denied, patterns.allowed) {
		if strings.Contains(r.Filter, "%c") {
			s.byClient = true
			s.unusual = s.unusual || isUnusual(r.Filter)
		}
	}
}

// reservedPrefixes are those that change the meaning of a rule if its filter begins with them.
var reservedPrefixes = []string{
	topic.ClaimPrefix, topic.ClientPrefix, topic.ElectionPrefix, topic.PresencePrefix,
	topic.QueuePrefix, topic.ReceiptPrefix, topic.SharePrefix,
}

// isUnusual reports whether a pattern may decide differently once an ordinary ID is filled in.
func isUnusual(pattern string) bool {
	head, _, _ := strings.Cut(pattern, "%")
	completesPrefix := head != "" && slices.ContainsFunc(reservedPrefixes, func(prefix string) bool {
		return len(head) < len(prefix) && strings.HasPrefix(prefix, head)
	})
	mayBePosition := strings.HasPrefix(head, topic.ReceiptPrefix) // in which 07 and 7 are the same

	text := strings.ReplaceAll(pattern, "%c", "c")
	text = strings.ReplaceAll(text, "%u", "u")
	completesPlaceholder := strings.Contains(text, "%") || strings.Contains(pattern, "$%c") // as in ${id}

	return completesPrefix || mayBePosition || completesPlaceholder || len(text) > maxOrdinary
}

func isOrdinary(name string) bool {
	return len(name) <= maxOrdinary && !strings.ContainsAny(name, "%$")
}

// admits reports whether the user's shared rules are right for the client.
func (s *sharing) admits(user, client string) bool {
	if !s.byClient {
		return !strings.ContainsAny(client, "+#")
	}
	return !s.unusual && isOrdinary(user) && isOrdinary(client) && users.FitsLevel(client) && topic.ValidName(client)
}

// get returns a user's shared rules. It calls list only if nobody has them at present.
func (s *sharing) get(user string, list func() []users.Rule) *Shared {
	s.mu.Lock()
	defer s.mu.Unlock()
	if shared := s.byUser[user].Value(); shared != nil {
		return shared
	}

	if s.byUser == nil {
		s.byUser = map[string]weak.Pointer[Shared]{}
	}
	shared := newShared(list())
	user = strings.Clone(user)
	s.byUser[user] = weak.Make(shared)
	runtime.AddCleanup(shared, s.forget, user)
	return shared
}

func (s *sharing) forget(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byUser[user].Value() == nil {
		delete(s.byUser, user)
	}
}
