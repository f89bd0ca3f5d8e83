package membercmd

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/describe"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const membersLong = `Show the members of the cluster, and the changes that are under way.

More than two thirds of the members must approve a change: name their admin listeners with --admin.
Clients of the members that stay are not disconnected. docs/reference/members.md has the rules.

The commands add, remove and replace return when the new list is in force, or else print which
approvals or new members are still missing. They refuse a change that would lose the quorum, and on
a terminal ask for confirmation before a member's key is erased. If a member leaves, they warn if
the others lack its data, and list the users, bans, quotas, queues and bridges that it last changed.

STATE is asked (the node that answered), connected, missing, or unresponsive (connected but not
keeping up, as with a full disk). Below the table is what members still fetch of the history.`

// NewMembers returns the command foxmq members. Its subcommand recover works on a data directory, so
// another package supplies it.
func NewMembers(recovery *cobra.Command) *cobra.Command {
	cmd := remote.MembersCommand(&cobra.Command{
		Use:   "members",
		Short: "Show and change the members of the cluster",
		Long:  membersLong,
	},
		func(cmd *cobra.Command, nodes remote.Nodes, args []string) error {
			if len(args) > 0 {
				return cmdline.UnknownCommand(cmd, args[0])
			}
			list, err := askMembers(cmd.Context(), nodes)
			if err != nil {
				return err
			}
			if err := writeList(cmd.OutOrStdout(), list); err != nil {
				return err
			}
			writeFetching(cmd.Context(), cmd.OutOrStdout(), nodes)
			return nil
		})
	cmd.AddCommand(newMembersAdd(), newMembersRemove(), newMembersReplace(),
		newMembersApprove(), newMembersWithdraw(), newMembersBook(), newMembersChangedBy(), recovery)
	return cmd
}

func newMembersBook() *cobra.Command {
	return remote.MembersCommand(cmdline.NewCommand("book", "Print the address book of the current members"),
		func(cmd *cobra.Command, nodes remote.Nodes, _ []string) error {
			present, err := askPresent(cmd.Context(), nodes)
			switch {
			case err != nil:
				return err
			case present.Alone:
				return hint.With(errors.New("the node is alone, and has no address book"),
					"foxmq members add makes a cluster of it")
			}
			_, err = io.WriteString(cmd.OutOrStdout(), present.Text)
			return err
		})
}

func newMembersWithdraw() *cobra.Command {
	cmd := cmdline.NewCommand("withdraw", "Withdraw the approval of a member list that is not decided yet")
	return remote.MembersCommand(cmd, func(cmd *cobra.Command, nodes remote.Nodes, _ []string) error {
		err := nodes.All(func(node *apiclient.Client) error { return node.WithdrawApproval(cmd.Context()) })
		if err == nil {
			fmt.Fprintln(cmd.OutOrStdout(), "withdrawn")
		}
		return err
	})
}

// lateAnswerWithin is how long the other nodes may take once most have sent their member list.
const lateAnswerWithin = time.Second

// askMembers returns the member list of the most up-to-date node. It does not wait long for a minority.
func askMembers(ctx context.Context, nodes remote.Nodes) (furthest *admin.MemberList, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var answered atomic.Int32
	ask := func(node *apiclient.Client, _ context.Context) (admin.MemberList, error) {
		list, err := node.Members(ctx)
		if err == nil && int(answered.Add(1)) == len(nodes)/2+1 {
			time.AfterFunc(lateAnswerWithin, cancel)
		}
		return list, err
	}

	answers, _, err := remote.Gather(ctx, nodes, ask)

	for _, list := range answers {
		if list != nil && (furthest == nil || isAhead(list, furthest)) {
			furthest = list
		}
	}
	return furthest, err
}

func isAhead(a, b *admin.MemberList) bool {
	if a.List.Number != b.List.Number {
		return a.List.Number > b.List.Number
	}
	return a.Index > b.Index
}

// presentList is the cluster's current member list, from which a change starts.
type presentList struct {
	admin.Book
	*membership.List
	founding *addressbook.Book

	// The nodes that report this list; only they are asked to approve, so a lying node cannot get a
	// false list approved.
	known remote.Nodes

	failures []error // for each node that was asked, why it gave no answer; nil if it answered
}

// askPresent returns the newest member list that any of the nodes reports.
func askPresent(ctx context.Context, nodes remote.Nodes) (*presentList, error) {
	answers, failures, err := remote.Gather(ctx, nodes, (*apiclient.Client).Book)
	var p *presentList
	for i, answer := range answers {
		if answer == nil {
			continue
		}
		book, err := addressbook.Parse("the answer of "+nodes[i].Addr, []byte(answer.Text))

		// If this fails, Decode rejects the partial result.
		encoded, _ := base64.StdEncoding.DecodeString(answer.Founding)
		founding, foundingErr := addressbook.Decode(encoded)
		if err := cmp.Or(err, foundingErr); err != nil {
			return nil, err
		}

		switch l := booklist.Of(book); {
		case p != nil &&
			(p.Founding != answer.Founding ||
				l.Number == p.Number && !slices.EqualFunc(l.Members, p.Members, sameMember)):
			return nil, hint.With(fmt.Errorf("%s and %s report different members", p.known[0].Addr, nodes[i].Addr),
				"give --admin only members of one cluster")
		case p == nil || l.Number > p.Number:
			p = &presentList{*answer, l, founding, remote.Nodes{nodes[i]}, failures}
		case l.Number == p.Number:
			p.known = append(p.known, nodes[i])
			p.Level = max(p.Level, answer.Level)
		}
	}
	return p, err
}

func sameMember(a, b membership.Member) bool { return a.Number == b.Number && a.Key.Equal(b.Key) }

func writeList(w io.Writer, list *admin.MemberList) error {
	fmt.Fprintln(w, describeSize(list.List.Number, event.Members(len(list.Members))))
	t := output.NewTable(w, "NODE\tADDRESS\tKEY\tSTATE\tFINGERPRINT\tNAME")
	for _, m := range list.Members {
		state := "missing"
		switch {
		case m.Unresponsive:
			state = "unresponsive"
		case m.Self:
			state = "asked"
		case m.Connected:
			state = "connected"
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s%s\n",
			m.Node, cmp.Or(m.Address, "-"), m.Key, state, trustCells(m.Fingerprint, m.Name))
	}
	err := t.Flush()
	describe.Changes(w, &list.List)
	return err
}

func describeSize(list uint64, n event.Members) string {
	return fmt.Sprintf("list %d: n = %d members, f = %d may fail, q = %d are needed", list, n, n.Faulty(), n.Quorum())
}
