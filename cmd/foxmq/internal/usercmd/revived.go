package usercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
)

// revivals finds the removed users of the cluster among those that a command adds from a list. It is
// safe for concurrent use.
type revivals struct {
	removed map[string]bool // by normalized name; read-only

	mu           sync.Mutex
	withRules    []string
	withoutRules []string
}

// watchRevivals must be called before the users are added, since each replaces its ceiling.
func watchRevivals(ctx context.Context, node *apiclient.Client) (*revivals, error) {
	list, err := node.RemovedUsers(ctx)
	if err != nil && !apiclient.IsNotFound(err) { // an older node remembers no removed users
		return nil, fmt.Errorf("list the removed users: %w", err)
	}

	r := &revivals{removed: map[string]bool{}}
	for i := range list {
		r.removed[list[i].Name] = true
	}
	return r, nil
}

// add takes note of a user that was added.
func (r *revivals) add(u *admin.User) {
	if !r.removed[users.Normal(u.Name)] {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if u.Superuser || len(u.ACL) > 0 {
		r.withRules = append(r.withRules, u.Name)
	} else {
		r.withoutRules = append(r.withoutRules, u.Name)
	}
}

// print names every user, since the cluster no longer knows that they were removed.
func (r *revivals) print(out io.Writer) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.withRules) > 0 {
		output.Warn(out, "removed users are back, with the rights of their source: "+quoteNames(r.withRules))
	}
	if len(r.withoutRules) > 0 {
		output.Warn(out, "removed users are back, and their rules are now those of '*': "+quoteNames(r.withoutRules))
	}
	if len(r.withRules)+len(r.withoutRules) > 0 {
		remote.Advice{Remedy: "if that is not meant, run foxmq user remove --cluster NAME, and delete the name's line"}.
			Print(out)
	}
}

// warnOfRevivalsInFile names the new users of a users.toml that seem to have been removed from it.
// Only the nodes know for sure: an entry may also have been written in advance.
func warnOfRevivalsInFile(out io.Writer, store *users.Store, added []users.Credential) {
	entries, _ := store.Permissions()
	hadUsers := store.Users() > len(added)

	var withEntry, forgotten []string
	for _, user := range added {
		hasEntry := entries[users.Normal(user.Name)] != nil
		switch {
		case hasEntry && (hadUsers || store.WasForgotten(user.Name)):
			withEntry = append(withEntry, user.Name)
		case store.WasForgotten(user.Name):
			forgotten = append(forgotten, user.Name)
		}
	}

	if len(withEntry) > 0 {
		output.Warn(out, "these may be removed users, since permissions.toml has their entries: "+quoteNames(withEntry))
	}
	if len(forgotten) > 0 {
		output.Warn(out, "removed users are back, and their rules are now those of '*': "+quoteNames(forgotten))
	}
}

func quoteNames(names []string) string {
	return strings.Join(container.Map(slices.Sorted(slices.Values(names)), strconv.Quote), ", ")
}
