package membercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/describe"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const (
	// reconnectWithin is how long a change waits for absent members before it is refused, since one
	// may just have been started.
	reconnectWithin = 5 * time.Second
	// membersEvery is how often a waiting command polls the nodes for the member list.
	membersEvery = 50 * time.Millisecond
)

// poll fetches the member list from the nodes until the function pending returns "" or the time is
// over, and returns the last list. Any other result of pending describes what the command is
// waiting for, and is shown on a terminal.
func poll(
	cmd *cobra.Command, nodes remote.Nodes, within time.Duration, pending func(*admin.MemberList) string,
) (seen *admin.MemberList, _ error) {
	var shown atomic.Value
	shown.Store("")
	ctx, cancel := context.WithTimeout(cmd.Context(), within)
	defer cancel()
	err := output.WithProgress(cmd.ErrOrStderr(), func() string { return shown.Load().(string) }, func() (err error) {
		for ctx.Err() == nil || seen == nil {
			seen, err = askMembers(cmd.Context(), nodes)
			if err != nil {
				return err
			}
			waitsFor := pending(seen)
			if waitsFor == "" {
				break
			}
			shown.Store("waiting for " + waitsFor)
			time.Sleep(membersEvery)
		}
		return nil
	})
	return seen, err
}

// refreshConnected corrects the list "seen": a member is marked as connected only if it answers one
// of the nodes right now. Without this, a member that has just crashed or hung would look connected
// for some seconds. If no node answers, the list stays as it is.
func refreshConnected(ctx context.Context, nodes remote.Nodes, seen *admin.MemberList) {
	answers, _, _ := remote.Gather(ctx, nodes, (*apiclient.Client).Nodes)
	answering := map[int]bool{}
	for _, answer := range answers {
		if answer == nil {
			continue
		}
		for _, n := range answer.Data {
			answering[n.Node] = true
		}
	}
	if len(answering) == 0 {
		return
	}

	for i, m := range seen.Members {
		seen.Members[i].Connected = answering[m.Node]
	}
}

// review prints a change of members, and refuses it if it would lose the quorum. On a terminal it
// asks before members' keys are erased.
func (c *change) review(cmd *cobra.Command, present *presentList, next *membership.List) (*quorumForecast, error) {
	if err := writeChange(cmd.OutOrStdout(), present.List, next); err != nil {
		return nil, err
	}
	forecast, err := c.check(cmd, present, next)
	if err != nil {
		return nil, err
	}
	warnings := forecast.absences()
	if refused := forecast.refusal(); refused != nil {
		warnings = strings.Split(refused.Error(), "\n")
	}
	for _, warning := range warnings {
		output.Warn(cmd.ErrOrStderr(), warning)
	}
	leaving := membership.Numbers(present.Without(next))
	warnOfNeededMembers(cmd, present.known, leaving)
	if c.dryRun {
		reportLeaving(cmd, present, next, false)
	}

	if len(leaving) == 0 || c.dryRun || c.yes || !output.CanAsk(cmd.InOrStdin(), cmd.ErrOrStderr()) {
		return forecast, nil
	}
	question := "This erases the private key of " + membership.Name(leaving) + " for good. Go on?"
	if !output.Ask(cmd.InOrStdin(), cmd.ErrOrStderr(), question) {
		return nil, hint.With(errors.New("not confirmed; nothing was changed"), "answer y, or give --yes")
	}
	return c.check(cmd, present, next) // checked again, because members may have failed while the user was answering
}

// check assesses a change. It fails if the change would lose the quorum, except with --force
// or --dry-run.
func (c *change) check(cmd *cobra.Command, present *presentList, next *membership.List) (*quorumForecast, error) {
	var forecast *quorumForecast
	var refused error
	_, err := poll(cmd, present.known, min(reconnectWithin, present.known[0].Timeout),
		func(seen *admin.MemberList) string {
			refreshConnected(cmd.Context(), present.known, seen)
			forecast = newQuorumForecast(present.List, next, seen)
			refused = nil
			p, _ := seen.List.Proposal(next.ID())
			if !c.force && !c.dryRun && !p.Decided && seen.List.Number <= present.Number {
				refused = forecast.refusal()
			}
			if refused == nil || len(forecast.absences()) == 0 {
				return ""
			}
			return "members to come back; " + strings.Join(forecast.absences(), "; ")
		})
	return forecast, cmp.Or(err, refused)
}

// approve asks the nodes to approve an address book, and prints the result. Without --wait, it
// waits for the new list to take effect only if the change is already decided. Otherwise waiting
// could block a script that starts the new members after this command returns.
func (c *change) approve(cmd *cobra.Command, present *presentList, book *addressbook.Book, path string) error {
	text, err := book.Text()
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	next := booklist.Of(book)
	nodes := present.known

	approval := admin.Approval{Text: string(text), Seconds: uint32(c.approvalTTL.Seconds())}
	progress := func() string { return "waiting for the approvals to be ordered" }
	refused := output.WithProgress(cmd.ErrOrStderr(), progress, func() error {
		return nodes.All(func(node *apiclient.Client) error { return node.Approve(cmd.Context(), approval) })
	})
	if leaving := membership.Numbers(present.Without(next)); len(leaving) > 0 {
		defer fmt.Fprintf(out,
			"after the change erase all copies of the old key of %s; running nodes erase theirs and stop\n",
			membership.Name(leaving))
	}

	seen, err := poll(cmd, nodes, cmp.Or(c.wait, nodes[0].Timeout), func(seen *admin.MemberList) string {
		if p, open := seen.List.Proposal(next.ID()); p.Decided || open && c.wait > 0 {
			return seen.List.WaitsFor(&p)
		}
		return ""
	})

	// This comes last, because a member can change things until the next list is in force.
	defer reportLeaving(cmd, present, next, err == nil && seen.List.ID == next.ID())

	switch {
	case err != nil:
		return cmp.Or(refused,
			hint.With(err, "the approval was given; to see the result, run foxmq members on a member of the new list"))
	case seen.List.ID == next.ID():
		fmt.Fprintf(out, "list %d is in force\n", next.Number)
		return nil
	case seen.List.Number >= next.Number:
		return hint.With(errors.New("the cluster has changed to another list meanwhile"), "foxmq members shows it")
	}

	describe.Changes(out, &seen.List)
	p, open := seen.List.Proposal(next.ID())
	if open && !p.Decided && len(p.Approved) < len(seen.Members) {
		fmt.Fprintf(out, "to add another member's approval, run: foxmq members approve %s --admin ADDR\n", path)
	}
	switch {
	case c.wait > 0 && open:
		return errors.Join(refused, hint.With(fmt.Errorf("list %d is not in force after %v", next.Number, c.wait),
			"the approvals still hold; foxmq members withdraw takes them back"))
	case c.wait > 0:
		return cmp.Or(refused,
			fmt.Errorf("list %d is not approved: the approvals have lapsed, were withdrawn, or another list won",
				next.Number))
	case refused != nil && len(p.Approved) >= seen.Quorum:
		// Enough members approved, so the nodes that refused only cause warnings.
		for _, err := range output.SplitErrors(refused) {
			output.Warn(cmd.ErrOrStderr(), err.Error())
		}
		return nil
	}
	return refused
}
