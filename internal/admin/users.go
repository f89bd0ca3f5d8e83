package admin

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/admin/trustplan"
	"github.com/foxmq/foxmq/internal/users"
)

// The methods of Users return these errors, or ErrLevel.
var (
	ErrBadUser      = badRequest("refused")
	ErrNoUser       = notFound("the cluster has no such user")
	ErrUserConflict = conflict("refused") // the user exists, others are changing it, or the limit on users is reached
)

// Users manages the users of the whole cluster. Its methods must be safe for concurrent use.
type Users interface {
	// List returns a page of the users whose names sort after the given one. An empty name asks for
	// the first page.
	List(after string) UserList
	// Get returns one user.
	Get(name string) (User, error)
	// Add adds a user, and returns it once this node has applied the change.
	Add(ctx context.Context, u User) (User, error)
	// Change edits a user with the function change, which it may call several times. It returns the
	// user once this node has applied the edit.
	Change(ctx context.Context, name string, change func(*User) error) (User, error)
	// Remove removes a user, and returns once this node has applied the change.
	Remove(ctx context.Context, name string) error

	// ListRemoved is List for the removed users whose rules the cluster keeps.
	ListRemoved(after string) UserList
	// Removed returns one of these users.
	Removed(name string) (User, error)
	// Forget drops the rules of a removed user, and returns once this node has applied the change.
	Forget(ctx context.Context, name string) error
}

// User is a user of the whole cluster in the JSON API.
type User struct {
	Name           string          `json:"name,omitzero" jsonschema:"the user name; the rules of the name * apply to users without rules of their own"`
	Password       string          `json:"password,omitzero" jsonschema:"only in requests; the node stores only a hash of it"`
	Hash           string          `json:"hash,omitzero" jsonschema:"only in requests: a password hash, instead of the password"`
	GenerateSecret bool            `json:"generate-secret,omitzero" jsonschema:"only in requests, instead of the password: the node generates a random secret, meant for a device"`
	Secret         string          `json:"secret,omitzero" jsonschema:"the generated secret; it appears only in the response to generate-secret, and cannot be read again"`
	Superuser      bool            `json:"is_superuser,omitzero" jsonschema:"the user may do everything"`
	ACL            json.RawMessage `json:"acl,omitempty" jsonschema:"the user's permissions: a list of rules with permission, action and topic"`
	CopyACL        bool            `json:"copy-acl,omitzero" jsonschema:"only when adding a user, instead of acl and is_superuser: it gets the rights that this node's Mosquitto files give its name"`
	MaxConnections int             `json:"max-connections,omitzero" jsonschema:"the most connections that the user may have on each node"`
	PublishRate    int             `json:"publish-rate,omitzero" jsonschema:"messages a second"`
	PublishBytes   int             `json:"publish-bytes,omitzero" jsonschema:"bytes a second"`
	MayNothing     bool            `json:"may_nothing,omitzero" jsonschema:"only in responses: the user can do nothing, since neither its rules nor the default rules allow anything"`
	Warnings       []string        `json:"warnings,omitempty" jsonschema:"only in responses: up to ten rules that have no effect, and why; a list has about 1,000 at most. For one user also what trust.toml forbids although it is permitted"`

	HiddenOn []int `json:"hidden_on,omitempty" jsonschema:"only in responses: nodes whose users.toml hides this user"`

	Version string `json:"permissions_version,omitzero" jsonschema:"identifies acl and is_superuser when one user is read; a PATCH that has it gets status 409 if they have changed since"`

	ChangedBy        *int  `json:"changed_by,omitzero" jsonschema:"only in lists: the member that last stored the user; absent if unknown"`
	ChangedEarlierBy []int `json:"changed_earlier_by,omitempty" jsonschema:"only in lists: the members that stored the same user before, if the last one changed nothing or only hashed the password again"`
}

func (u *User) permissionsVersion() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%t %s", u.Superuser, u.ACL))
	return hex.EncodeToString(sum[:16])
}

// UserList is the answer to GET /v1/users.
type UserList struct {
	Users []User `json:"users"`
	More  bool   `json:"more,omitzero" jsonschema:"more users follow; pass the last name as the parameter after to get them"`
	Index uint64 `json:"index" jsonschema:"the list has all changes up to this index of the stream"`
}

// Parameters of the routes. The size limit of a request body is enough for a user with about a
// thousand access rules.
type (
	usersQuery struct {
		After string `query:"after" jsonschema:"list only the users whose names sort after this one"`
	}
	userPath struct {
		Name string `path:"name"`
	}
	newUser struct {
		Body User `to:"131072"`
	}
	userChange struct {
		userPath
		Body json.RawMessage `to:"131072"`
	}
)

func (s *Server) userRoutes() []route {
	return routesIf(s.cfg.Users != nil,
		operation("GET /v1/users", tokens.Viewer,
			"The users of the cluster with their permissions, sorted by name", s.listUsers),
		operation("GET /v1/users/{name...}", tokens.Viewer, "One user with its permissions", s.showUser),
		operation("POST /v1/users", tokens.Administrator, "Add a user", ordered(s.addUser)),
		operation("PATCH /v1/users/{name...}", tokens.Administrator,
			"Change a user; fields that the body omits keep their values", ordered(s.changeUser)),
	)
}

func (s *Server) listUsers(ctx context.Context, q *usersQuery) (UserList, error) {
	index := s.cfg.Node.Index()
	list := s.cfg.Users.List(q.After)
	list.Index = index

	hidden := s.hidden(ctx, "")
	for i := range list.Users {
		list.Users[i].hideOn(hidden[list.Users[i].Name])
	}
	return list, nil
}

func (s *Server) showUser(ctx context.Context, in *userPath) (User, error) {
	u, err := s.cfg.Users.Get(in.Name)
	u.Version = u.permissionsVersion()
	return s.withHidden(ctx, u, err)
}

func (s *Server) addUser(ctx context.Context, in *newUser) (User, error) {
	addLogField(ctx, "user", in.Body.Name)
	u, err := s.cfg.Users.Add(ctx, in.Body)
	return s.withHidden(ctx, u, err)
}

func (s *Server) changeUser(ctx context.Context, in *userChange) (User, error) {
	changed, err := s.cfg.Users.Change(ctx, in.Name, func(u *User) error {
		version := u.permissionsVersion()
		err := decodeJSON(in.Body, u)
		if err == nil && users.Normal(u.Name) != users.Normal(in.Name) {
			err = errors.New("a user cannot get another name")
		}
		if u.CopyACL {
			err = errors.New("copy-acl is only for new users")
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrBadUser, err)
		}

		if u.Version != "" && u.Version != version {
			return conflict("the user's permissions were changed meanwhile, so nothing was saved")
		}
		return nil
	})
	return s.withHidden(ctx, changed, err)
}

// May reports whether a client may publish or subscribe. An error means that this cannot
// be decided.
type May func(ctx context.Context, q *users.Question) (Answer, error)

// Answer is the answer to GET /v1/may.
type Answer struct {
	May bool   `json:"may"`
	Why string `json:"why" jsonschema:"the rule or other reason that decides"`

	Trust *trustplan.Ruling `json:"trust,omitzero" jsonschema:"what trust.toml alone says; absent without rules in force"`
}

// Within returns an answer of the permissions, limited by a ruling of trust.toml, which may be nil.
func (a Answer) Within(r *trustplan.Ruling) Answer {
	a.Trust = r
	switch {
	case r == nil, r.May && !a.May:
	case r.May == a.May:
		a.Why += "; " + r.Why
	default:
		a.May = false
		a.Why = r.Why + "; the permissions allow it: " + a.Why
	}
	return a
}

type mayQuery struct {
	Action string `query:"action" of:"publish,subscribe,first" jsonschema:"required"`
	Topic  string `query:"topic" jsonschema:"required: a topic, or a filter to subscribe to"`
	User   string `query:"user" jsonschema:"absent: an anonymous client"`
	Client string `query:"client" jsonschema:"the client id"`
	QoS    byte   `query:"qos" to:"2"`
	Retain bool   `query:"retain"`
}

func (s *Server) mayRoutes() []route {
	return slices.Concat(
		routesIf(s.cfg.May != nil, operation(
			"GET /v1/may",
			tokens.Viewer, "Whether a client may publish or subscribe, and by which rule", s.may,
		)),
		routesIf(s.cfg.Files != nil,
			operation("GET /v1/permissions", tokens.Viewer, "The users and permissions of this node's files",
				func(context.Context, *none) (users.Files, error) { return s.cfg.Files(), nil })),
	)
}

func (s *Server) may(ctx context.Context, q *mayQuery) (Answer, error) {
	question := &users.Question{User: q.User, Client: q.Client, QoS: q.QoS, Retain: q.Retain}
	if err := question.SetAction(q.Action, q.Topic); err != nil {
		return Answer{}, badRequest("action: want publish, subscribe or first")
	}

	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	answer, err := s.cfg.May(ctx, question)
	if err != nil {
		return answer, refusal(http.StatusUnprocessableEntity, "UNDECIDED", "%v", err)
	}
	return answer, nil
}
