package admin

import (
	"context"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// HiddenWarning returns the entry of Warnings that stands for HiddenOn, or "".
func (u *User) HiddenWarning() string {
	if len(u.HiddenOn) == 0 {
		return ""
	}
	return "users.toml on " + inspect.Numbered("node", u.HiddenOn) +
		" has this name, so the password and rules there apply instead; remove it from that file"
}

// StillInFile returns the warning about a removed user that users.toml has too, or "".
func (u *User) StillInFile() string {
	if len(u.HiddenOn) == 0 {
		return ""
	}
	return "users.toml on " + inspect.Numbered("node", u.HiddenOn) + " has this name too, so it can still log in"
}

// hideOn records the nodes whose users.toml has the user's name. The warning comes first, since it
// makes the others moot.
func (u *User) hideOn(nodes []int) {
	u.HiddenOn = slices.Compact(slices.Sorted(slices.Values(nodes)))
	if len(nodes) > 0 {
		u.Warnings = slices.Insert(u.Warnings, 0, u.HiddenWarning())
	}
}

func (s *Server) hidden(ctx context.Context, name string) map[string][]int {
	if s.cfg.Hidden == nil {
		return nil
	}
	return s.cfg.Hidden(ctx, name)
}

// withHidden completes the result of a request about one user.
func (s *Server) withHidden(ctx context.Context, u User, err error) (User, error) {
	if err == nil {
		u.hideOn(s.hidden(ctx, u.Name)[u.Name])
	}
	return u, err
}
