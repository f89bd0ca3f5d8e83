package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/users"
)

// ErrNoRemovedUser is returned by Users.Removed and Users.Forget.
var ErrNoRemovedUser = notFound("the cluster keeps no rules of a removed user of that name")

// NotLockedOut is what an operator must know after removing any user.
const NotLockedOut = "a certificate, trusted network or user source can still admit this name; " +
	"only a ban or revocation locks it out"

// RemovalWarnings says what follows from the removal of a cluster user, depending on whether the
// cluster has kept its rules.
func RemovalWarnings(name string, rulesKept bool) []string {
	switch {
	case name == users.Everyone:
		return nil
	case rulesKept:
		return []string{NotLockedOut, "the user's rules still limit such logins, until it is added again or forgotten"}
	}
	return []string{NotLockedOut, fmt.Sprintf("such logins may now do more than before: keeping the user's rules "+
		"needs machine level %d, and room among the removed users", level.Ceilings)}
}

func (s *Server) userRemovalRoutes() []route {
	remove := raw("DELETE /v1/users/{name...}", tokens.Administrator,
		"Remove a user, and close its connections; warnings are in the header "+warningHeader, jsonMedia, s.removeUser)
	remove.out = reflect.TypeFor[none]()

	return routesIf(s.cfg.Users != nil,
		remove,
		operation("GET /v1/removed-users", tokens.Viewer,
			"The removed users whose rules still limit logins under their names", s.listRemovedUsers),
		operation("GET /v1/removed-users/{name...}", tokens.Viewer, "The rules and limits of a removed user",
			s.showRemovedUser),
		operation("DELETE /v1/removed-users/{name...}", tokens.Administrator,
			"Forget the rules of a removed user; logins under its name may gain rights", ordered(s.forgetUser)),
		operation("DELETE /v1/marks/{node}", tokens.Administrator,
			"Forget what a former member knew of users.toml; logins may gain rights", ordered(s.dropMarks)),
	)
}

// removeUser answers with status 204, as released programs expect, so the warnings go into a header.
func (s *Server) removeUser(w http.ResponseWriter, r *http.Request, in *userPath) error {
	err := orderChange(r.Context(), func(ctx context.Context) error { return s.cfg.Users.Remove(ctx, in.Name) })
	if err != nil {
		return err
	}

	_, notKept := s.cfg.Users.Removed(in.Name)
	w.Header()[warningHeader] = RemovalWarnings(in.Name, notKept == nil)
	if u, _ := s.withHidden(r.Context(), User{Name: in.Name}, nil); u.StillInFile() != "" {
		w.Header().Add(warningHeader, u.StillInFile())
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *Server) showRemovedUser(ctx context.Context, in *userPath) (User, error) {
	u, err := s.cfg.Users.Removed(in.Name)
	return s.withHidden(ctx, u, err)
}

func (s *Server) listRemovedUsers(_ context.Context, q *usersQuery) (UserList, error) {
	index := s.cfg.Node.Index()
	list := s.cfg.Users.ListRemoved(q.After)
	list.Index = index
	return list, nil
}

func (s *Server) forgetUser(ctx context.Context, in *userPath) (none, error) {
	return none{}, s.cfg.Users.Forget(ctx, in.Name)
}

type marksPath struct {
	Node int `path:"node" to:"255" jsonschema:"the number of a member that has left, or that this node has replaced"`
}

func (s *Server) dropMarks(ctx context.Context, in *marksPath) (none, error) {
	err := s.cfg.DropMarks(ctx, in.Node)
	if errors.Is(err, removed.ErrNoDrop) {
		return none{}, conflict("%v", err)
	}
	return none{}, err
}
