package apiclient

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Rule is a rule in the list that the JSON API calls acl.
type Rule struct {
	Permission string `json:"permission"`
	Action     string `json:"action"`
	Topic      string `json:"topic"`
	QoS        []int  `json:"qos,omitempty"`
	Retain     any    `json:"retain,omitempty"`
}

func userPath(name string) string { return "/v1/users/" + pathSegment(name) }

// Users lists all users that the cluster stores.
func (c *Client) Users(ctx context.Context) ([]admin.User, error) {
	return c.listUsers(ctx, "/v1/users")
}

// User returns one user of the cluster.
func (c *Client) User(ctx context.Context, name string) (admin.User, error) {
	return call[admin.User](ctx, c, http.MethodGet, userPath(name), nil)
}

// RemovedUsers lists the removed users whose rules the cluster keeps.
func (c *Client) RemovedUsers(ctx context.Context) ([]admin.User, error) {
	return c.listUsers(ctx, "/v1/removed-users")
}

func (c *Client) listUsers(ctx context.Context, path string) ([]admin.User, error) {
	all := []admin.User{}
	after := ""
	for {
		page, err := call[admin.UserList](ctx, c, http.MethodGet, withParam(path, "after", after), nil)
		if err != nil {
			return nil, err
		}

		all = append(all, page.Users...)
		if !page.More || len(page.Users) == 0 {
			return all, nil
		}
		after = all[len(all)-1].Name
	}
}

// AddUser adds a user with the hash of a password.
func (c *Client) AddUser(ctx context.Context, name, hash string) (admin.User, error) {
	return call[admin.User](ctx, c, http.MethodPost, "/v1/users", admin.User{Name: name, Hash: hash})
}

// AddUserWithACL adds a user with the rights that the node's Mosquitto files give its name.
func (c *Client) AddUserWithACL(ctx context.Context, name, hash string) (admin.User, error) {
	u, err := call[admin.User](ctx, c, http.MethodPost, "/v1/users", admin.User{Name: name, Hash: hash, CopyACL: true})
	if IsUnknownField(err, "copy-acl") {
		err = hint.With(err, "that node runs an older foxmq, on which the user would lose its ACL; upgrade it first")
	}
	return u, err
}

// SetPassword replaces the hash of a user's password.
func (c *Client) SetPassword(ctx context.Context, name, hash string) (admin.User, error) {
	return call[admin.User](ctx, c, http.MethodPatch, userPath(name), admin.User{Hash: hash})
}

// SetPermissions replaces a user's rules, and sets whether it is a superuser.
func (c *Client) SetPermissions(ctx context.Context, name string, rules []Rule, superuser bool) (admin.User, error) {
	// An admin.User would omit false, and the node would keep the old value.
	change := map[string]any{"acl": rules, "is_superuser": superuser}
	return call[admin.User](ctx, c, http.MethodPatch, userPath(name), change)
}

// RemoveUser removes a user from the cluster.
func (c *Client) RemoveUser(ctx context.Context, name string) error {
	return c.change(ctx, http.MethodDelete, userPath(name), nil)
}

// RemovedUser returns the rules that the cluster keeps of a removed user.
func (c *Client) RemovedUser(ctx context.Context, name string) (admin.User, error) {
	return call[admin.User](ctx, c, http.MethodGet, "/v1/removed-users/"+pathSegment(name), nil)
}

// ForgetUser drops the rules of a removed user.
func (c *Client) ForgetUser(ctx context.Context, name string) error {
	return c.change(ctx, http.MethodDelete, "/v1/removed-users/"+pathSegment(name), nil)
}

// DropMarks drops what a former member knew of the users of users.toml.
func (c *Client) DropMarks(ctx context.Context, member string) error {
	return c.change(ctx, http.MethodDelete, "/v1/marks/"+pathSegment(member), nil)
}

// May asks whether a user may publish or subscribe, and why.
func (c *Client) May(ctx context.Context, q *users.Question) (admin.Answer, error) {
	action := "publish"
	if q.Subscribe {
		action = "subscribe"
	}

	query := url.Values{
		"user":   {q.User},
		"client": {q.Client},
		"action": {action},
		"topic":  {q.Topic},
		"qos":    {strconv.Itoa(int(q.QoS))},
		"retain": {strconv.FormatBool(q.Retain)},
	}
	return call[admin.Answer](ctx, c, http.MethodGet, "/v1/may?"+query.Encode(), nil)
}

// Permissions returns the users and permissions of the node's files.
func (c *Client) Permissions(ctx context.Context) (users.Files, error) {
	return call[users.Files](ctx, c, http.MethodGet, "/v1/permissions", nil)
}

// Quotas lists the resource use and quotas of a user, or of the largest users if user is "".
func (c *Client) Quotas(ctx context.Context, user string) (Raw[admin.AccountList], error) {
	return c.ask(ctx, http.MethodGet, withParam("/v1/quotas", "user", user), nil)
}

// SetQuotas sets or removes quotas of a user.
func (c *Client) SetQuotas(ctx context.Context, change admin.QuotaChange) error {
	err := c.change(ctx, http.MethodPut, "/v1/quotas", change)
	if !IsUnknownField(err, "at_limit") {
		return err
	}
	if change.AtLimit != command.DropNew.String() || len(change.Quota) == 0 {
		return hint.With(err, "that node runs an older foxmq, whose sessions always drop; upgrade all nodes first")
	}

	// The node has that policy anyway.
	change.AtLimit = ""
	return c.change(ctx, http.MethodPut, "/v1/quotas", change)
}
