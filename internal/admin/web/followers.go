package web

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// followerTotals sums up a list of followers.
type followerTotals struct{ Admitted, Alive, Connected, Clients int }

func sumFollowers(list admin.FollowerList) followerTotals {
	totals := followerTotals{Admitted: len(list.Followers)}
	for _, f := range list.Followers {
		totals.Clients += f.Clients
		if f.State == "alive" {
			totals.Alive++
		}
		if f.Connected {
			totals.Connected++
		}
	}
	return totals
}

func followers(v *visit) (any, error) {
	list, err := v.get[admin.FollowerList]("/v1/followers")
	if err != nil {
		return nil, err
	}

	invited, err := v.get[admin.InvitationList]("/v1/invitations")
	slices.Reverse(invited.Invitations)
	return map[string]any{
		"Totals":      sumFollowers(list),
		"List":        v.paginate(list.Followers, pageRows),
		"Invitations": invited.Invitations,
	}, err
}

func oneFollower(v *visit) (any, error) {
	report, err := v.get[inspect.Node](v.path("/v1/followers/$node"))
	if err != nil {
		return nil, err
	}

	var shown struct {
		node
		Listed any // its entry in the list of followers
	}
	shown.node = node{Member: admin.Member{Node: report.Node}, Says: &report, Meters: meters(&report, false)}

	list, err := v.get[admin.FollowerList]("/v1/followers")
	for _, f := range list.Followers {
		if f.Number == report.Node {
			shown.Listed = f
		}
	}
	return shown, err
}

func removeFollower(v *visit) (next, outcome string, err error) {
	var removed admin.RemovedFollower
	err = v.call(http.MethodDelete, v.path("/v1/followers/$node"), nil, &removed)

	outcome = "Removed follower " + short(v.Query.Get("node")) + "."
	if removed.MayReturn {
		outcome += " It can join again until its invitation expires or is revoked."
	}
	return "/followers", outcome, err
}

func revokeInvitation(v *visit) (next, outcome string, err error) {
	var revoked admin.Revoked
	err = v.call(http.MethodDelete, v.path("/v1/invitations/$id"), nil, &revoked)

	outcome = fmt.Sprintf("Revoked the invitation, and removed %s.", plural(revoked.Followers, "follower"))
	return "/followers", outcome, err
}
