package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/trustplan"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/container"
)

// clusterUsers gives the admin API access to the users of the cluster. It implements admin.Users.
type clusterUsers struct {
	store   *replicated.Store
	state   inspect.State
	sources *sources.Sources
	rules   func() *trust.Rules // of trust.toml, in force
}

// maxListedWarnings keeps a page of users within the size that commands read.
const maxListedWarnings = 1000

func (c clusterUsers) List(after string) admin.UserList { return c.showPage(c.store.List(after)) }

func (c clusterUsers) ListRemoved(after string) admin.UserList {
	return c.showPage(c.store.ListRemoved(after))
}

func (c clusterUsers) showPage(page []replicated.Listed, more bool) admin.UserList {
	// A node that is still reading its disk, or has stopped, lists the users without their authors.
	since := uint64(math.MaxUint64)
	if c.state.Restored() {
		_ = c.state.Do(func(m *replica.Machine) { since = m.AuthorsSince() })
	}

	warned := 0
	shown := container.Map(page, func(u replicated.Listed) admin.User {
		user := c.show(u.Name, &u.User)
		if warned < maxListedWarnings {
			user.Warnings = c.warnings(&u.User)
			warned += len(user.Warnings)
		}

		authors := replicated.Authors(u.Entry, since)
		if last := len(authors) - 1; last >= 0 {
			user.ChangedBy = &authors[last]
			user.ChangedEarlierBy = authors[:last]
		}
		return user
	})
	return admin.UserList{Users: shown, More: more}
}

func (c clusterUsers) show(name string, u *replicated.User) admin.User {
	return admin.User{
		Name: name, Superuser: u.Superuser, ACL: sources.WriteACL(u.Rules), MaxConnections: u.Connections,
		PublishRate: u.PublishRate, PublishBytes: u.PublishBytes, MayNothing: c.store.MayNothing(name, u),
	}
}

func (c clusterUsers) warnings(u *replicated.User) (texts []string) {
	for _, rule := range c.store.Ineffective(u) {
		texts = append(texts, rule.String())
	}
	if c.store.LeavesDollarTopicsOpen(u) {
		texts = append(texts, users.OpenDollarTopics+`; set default = "deny" for the source cluster in foxmq.toml`)
	}
	return texts
}

// forbidden says what trust.toml forbids of a stored user's permissions. For users.Everyone, that
// concerns the users without rules of their own, of which it names the first.
func (c clusterUsers) forbidden(name string) (texts []string) {
	rules := c.rules()
	if !rules.Restricts() {
		return nil
	}

	grants := trustplan.NewGrants(rules)
	if name != users.Everyone {
		return grants.Forbidden(users.Normal(name), c.store.CertifiedRules(name))
	}

	defaults := c.store.DefaultRules()
	affected := 0
	for _, user := range slices.Sorted(slices.Values(c.store.Names())) {
		if c.store.CertifiedRules(user) != defaults {
			continue
		}
		found := grants.Forbidden(user, defaults)
		if len(found) > 0 {
			affected++
		}
		if len(texts) == 0 {
			texts = container.Map(found, func(text string) string { return fmt.Sprintf("for %.100q, %s", user, text) })
		}
	}
	if affected > 1 {
		texts = append(texts, fmt.Sprintf("trust.toml limits these rules for %d users; foxmq trust try lists them",
			affected))
	}
	return texts
}

func (c clusterUsers) Get(name string) (admin.User, error) {
	// The rules of users.Everyone can be changed before they have an entry.
	u, known := c.store.Get(name)
	if !known && name != users.Everyone {
		return admin.User{}, admin.ErrNoUser
	}

	shown := c.show(name, &u.User)
	shown.Warnings = append(c.warnings(&u.User), c.forbidden(name)...)
	return shown, nil
}

func (c clusterUsers) Add(ctx context.Context, request admin.User) (admin.User, error) {
	var u replicated.User
	secret, err := applyRequest(&u, &request)
	if err == nil && request.CopyACL {
		err = c.copyACL(request.Name, &u)
	}
	if err == nil {
		err = c.store.Add(ctx, request.Name, &u)
	}
	added := c.show(request.Name, &u)
	added.Secret = secret
	added.Warnings = c.warnings(&u)
	if err == nil {
		added.Warnings = append(added.Warnings, c.forbiddenToNew(request.Name)...)
	}
	return added, userError(err)
}

func (c clusterUsers) forbiddenToNew(name string) []string {
	if name == users.Everyone {
		return c.forbidden(name)
	}
	return trustplan.NewGrants(c.rules()).ForbiddenToNew(users.Normal(name), c.store.CertifiedRules(name))
}

// copyACL gives a new user its rights from Mosquitto's files, which it will hide once it is stored.
func (c clusterUsers) copyACL(name string, u *replicated.User) error {
	if u.Superuser || len(u.Rules) > 0 {
		return fmt.Errorf("%w: copy-acl takes the place of acl and is_superuser", admin.ErrBadUser)
	}

	known, err := c.sources.CopyACL(name, u)
	if err != nil {
		return fmt.Errorf("%w: %w", admin.ErrUserConflict, err)
	}

	// The new user would replace the ceiling that limits its ACL now.
	ceiling, kept := c.store.Removed(name)
	if known && kept && !ceiling.Superuser && (u.Superuser || !slices.Equal(ceiling.Rules, u.Rules)) {
		return fmt.Errorf("%w: the user was removed with other rules than its ACL; leave it out, or run "+
			"foxmq user forget --cluster", admin.ErrUserConflict)
	}
	return nil
}

func (c clusterUsers) Change(ctx context.Context, name string, change func(*admin.User) error) (admin.User, error) {
	var changed admin.User
	err := c.store.Change(ctx, name, func(u *replicated.User) error {
		request := c.show(name, u)
		if err := change(&request); err != nil {
			return err
		}
		secret, err := applyRequest(u, &request)
		changed = c.show(name, u)
		changed.Secret = secret
		changed.Warnings = c.warnings(u)
		return err
	})
	if err == nil {
		changed.Warnings = append(changed.Warnings, c.forbidden(name)...)
	}
	return changed, userError(err)
}

func (c clusterUsers) Remove(ctx context.Context, name string) error {
	return userError(c.store.Remove(ctx, name))
}

func (c clusterUsers) Removed(name string) (admin.User, error) {
	u, kept := c.store.Removed(name)
	if !kept {
		return admin.User{}, admin.ErrNoRemovedUser
	}
	return c.show(u.Name, &u.User), nil
}

func (c clusterUsers) Forget(ctx context.Context, name string) error {
	err := c.store.Forget(ctx, name)
	if errors.Is(err, replicated.ErrUnknown) {
		return admin.ErrNoRemovedUser
	}
	return userError(err)
}

// hashing lets only one request hash a password at a time, since each hash takes a processor and
// much memory.
var hashing sync.Mutex

// applyRequest copies the fields of a request into a user. It returns the secret if it has
// generated one.
func applyRequest(u *replicated.User, request *admin.User) (secret string, err error) {
	switch {
	case request.Password != "" && request.Hash != "":
		return "", fmt.Errorf("%w: give a password or a hash, not both", replicated.ErrInvalid)
	case request.Secret != "":
		return "", fmt.Errorf("%w: a secret cannot be chosen; give a password, or generate-secret",
			replicated.ErrInvalid)
	case request.GenerateSecret && request.Password+request.Hash != "":
		return "", fmt.Errorf("%w: generate-secret takes the place of a password or a hash", replicated.ErrInvalid)
	case request.GenerateSecret:
		secret, request.Hash = users.NewSecret()
	case request.Password != "":
		hashing.Lock()
		request.Hash = users.Hash([]byte(request.Password))
		hashing.Unlock()
	}
	if request.Hash != "" {
		u.Hash = request.Hash
		u.Password++
	}
	u.Superuser = request.Superuser
	u.Limits = users.Limits{
		Connections:  request.MaxConnections,
		PublishRate:  request.PublishRate,
		PublishBytes: request.PublishBytes,
	}

	// Unchanged rules are not checked again: an earlier release accepted more.
	if bytes.Equal(request.ACL, sources.WriteACL(u.Rules)) {
		return secret, nil
	}
	u.Rules, err = sources.ReadACL(request.ACL)
	if err != nil {
		return "", fmt.Errorf("%w: %w", replicated.ErrInvalid, err)
	}
	return secret, nil
}

// userError converts an error of the user store to one of package admin.
func userError(err error) error {
	switch {
	case errors.Is(err, replicated.ErrUnknown):
		return admin.ErrNoUser
	case errors.Is(err, replicated.ErrInvalid):
		return fmt.Errorf("%w: %w", admin.ErrBadUser, err)
	case errors.Is(err, replicated.ErrLevel):
		return fmt.Errorf("%w: %w", admin.ErrLevel, err)
	case errors.Is(err, replicated.ErrExists), errors.Is(err, replicated.ErrChanged),
		errors.Is(err, replicated.ErrFull):
		return fmt.Errorf("%w: %w", admin.ErrUserConflict, err)
	}
	return admin.LevelError(err)
}
