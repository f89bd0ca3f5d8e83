package usercmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
)

// maxQuoted is how many names a warning lists.
const maxQuoted = 10

// revivals finds the removed users of the cluster among those that a command adds from a list. It is
// safe for concurrent use.
type revivals struct {
	removed map[string]*admin.User // by normalized name; read-only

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

	r := &revivals{removed: map[string]*admin.User{}}
	for i := range list {
		r.removed[list[i].Name] = &list[i]
	}
	return r, nil
}

// add takes note of a user that was added.
func (r *revivals) add(u *admin.User) {
	if r.removed[users.Normal(u.Name)] == nil {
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

// print gives a way back for every user, since the cluster no longer has their old rules.
func (r *revivals) print(out io.Writer) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.withRules) > 0 {
		output.Warn(out, "removed users are back, with the rights of their source: "+quoteNames(r.withRules))
	}
	if len(r.withoutRules) > 0 {
		output.Warn(out, "removed users are back, and their rules are now those of '*': "+quoteNames(r.withoutRules))
	}

	names := slices.Sorted(slices.Values(slices.Concat(r.withRules, r.withoutRules)))
	if len(names) == 0 {
		return
	}

	remote.Advice{Remedy: "if that is not meant, delete the name's line, and remove it with its old rules:"}.Print(out)
	for _, name := range names {
		fmt.Fprintln(out, " ", output.EscapeControls(wayBack(r.removed[users.Normal(name)])))
	}
}

// wayBack says how to remove a revived user again. A removal keeps the user's present rules as its
// ceiling, so the old ones must be restored first.
func wayBack(old *admin.User) string {
	name := output.ShellWord(old.Name)
	if strings.HasPrefix(old.Name, "-") {
		name = "-- " + name
	}
	remove := "foxmq user remove --cluster " + name

	rules, ok := permitArguments(old.ACL)
	hasLimits := old.MaxConnections != 0 || old.PublishRate != 0 || old.PublishBytes != 0
	if !ok || hasLimits {
		change, _ := json.Marshal(map[string]any{ // the rules were decoded from JSON
			"acl":             old.ACL,
			"is_superuser":    old.Superuser,
			"max-connections": old.MaxConnections,
			"publish-rate":    old.PublishRate,
			"publish-bytes":   old.PublishBytes,
		})
		return fmt.Sprintf("# send %s to the API's PATCH /v1/users/{name}; then run %s", change, remove)
	}

	permit := []string{"foxmq user permit --cluster"}
	if old.Superuser {
		permit = append(permit, "--superuser")
	}
	permit = append(permit, name)
	return strings.Join(append(permit, rules...), " ") + " && " + remove
}

// permitArguments returns an ACL as arguments of foxmq user permit, if that command can set it.
func permitArguments(acl json.RawMessage) (words []string, ok bool) {
	var rules []apiclient.Rule
	decoder := json.NewDecoder(bytes.NewReader(acl))
	decoder.DisallowUnknownFields()
	if len(acl) > 0 && decoder.Decode(&rules) != nil {
		return nil, false
	}

	for _, rule := range rules {
		text := describeRule(rule)
		if parsed, err := parseRule(text); err != nil || !reflect.DeepEqual(parsed, rule) {
			return nil, false
		}
		words = append(words, output.ShellWord(text))
	}
	return words, true
}

// removedOnNodes returns the users that the nodes of a configuration directory have marked as removed,
// as far as their data can be found and read. Call it before the users are added, which ends their marks.
func removedOnNodes(dir string) map[string]bool {
	var dataDirs []string
	nodes, _ := os.ReadDir(filepath.Join(dir, "data"))
	for _, node := range nodes {
		dataDirs = append(dataDirs, filepath.Join(dir, "data", node.Name()))
	}
	if settings, _ := foxmq.Load(dir); settings.DataDir != "" {
		dataDirs = []string{settings.DataDir}
	}
	if remote.IsServiceDir(dir) {
		dataDirs = append(dataDirs, remote.Service.DataDir)
	}

	names := map[string]bool{}
	for _, dataDir := range dataDirs {
		some, _ := removed.Names(dataDir) // foxmq check reports a damaged file
		for _, name := range some {
			names[name] = true
		}
	}
	return names
}

// warnOfRevivalsInFile names the new users of a users.toml that are known to have been removed from it.
// An entry in permissions.toml is no sign of that, since it may have been written in advance.
func warnOfRevivalsInFile(out io.Writer, path string, added []string, wasRemoved map[string]bool) {
	store, err := openFiles(path)
	if err != nil {
		return
	}
	entries, _ := store.Permissions()

	var withEntry, withoutEntry []string
	for _, name := range added {
		switch {
		case !wasRemoved[users.Normal(name)] && !store.WasForgotten(name):
		case entries[users.Normal(name)] != nil:
			withEntry = append(withEntry, name)
		default:
			withoutEntry = append(withoutEntry, name)
		}
	}

	if len(withEntry) > 0 {
		output.Warn(out, "removed users are back, with their entries in permissions.toml: "+quoteNames(withEntry))
	}
	if len(withoutEntry) > 0 {
		output.Warn(out, "removed users are back, and their rules are now those of '*': "+quoteNames(withoutEntry))
	}
}

func quoteNames(names []string) string {
	first := slices.Sorted(slices.Values(names))[:min(len(names), maxQuoted)]
	text := strings.Join(container.Map(first, strconv.Quote), ", ")
	if more := len(names) - len(first); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
