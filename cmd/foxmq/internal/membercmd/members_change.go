package membercmd

import (
	"cmp"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const changeLong = `The command writes the new address book, and asks the nodes in --admin to approve it.
foxmq members --help describes its checks and its output.`

const joinLong = `

It is safest to give --public-key, in the order of the arguments. Otherwise the command creates the
private keys, which you must copy along with the address book.`

// change holds the arguments and flags of a command that changes the members.
type change struct {
	leave []int
	join  []membership.Member // the new members, without keys; Number is that of the member to replace, or negative

	dryRun, force, yes bool
	approvalTTL, wait  time.Duration
	dir                string
	ownAddr            string
	publicKeys         []string
}

func newMembersAdd() *cobra.Command {
	var c change
	cmd := c.command("add ADDR...", "Add members at these addresses, each host:port (UDP)",
		true, func(arg string) error {
			addr, err := addressbook.CanonicalAddr(arg)
			c.join = append(c.join, membership.Member{Number: -1, Addr: addr})
			return err
		})
	cmd.Flags().StringVar(&c.ownAddr, "own-addr", "",
		"`host:port` (UDP) at which the new members reach this node, if it has run alone so far")
	return cmd
}

func newMembersRemove() *cobra.Command {
	var c change
	return c.command("remove NODE...", "Remove the members with these numbers", false, func(arg string) error {
		number, err := parseMember(arg)
		c.leave = append(c.leave, number)
		return err
	})
}

func newMembersReplace() *cobra.Command {
	var c change
	return c.command("replace NODE[=ADDR]...", "Give members new keys, and new addresses if they move",
		true, func(arg string) error {
			text, addr, moves := strings.Cut(arg, "=")
			number, err := parseMember(text)
			if err == nil && moves {
				addr, err = addressbook.CanonicalAddr(addr)
			}
			c.join = append(c.join, membership.Member{Number: number, Addr: addr})
			return err
		})
}

func newMembersApprove() *cobra.Command {
	var c change
	cmd := cmdline.NewCommand("approve FILE",
		"Approve an address book that foxmq members add, remove or replace has written")
	remote.MembersCommand(cmd, func(cmd *cobra.Command, nodes remote.Nodes, args []string) error {
		book, err := addressbook.Load(args[0])
		if err != nil {
			return err
		}
		present, err := c.begin(cmd, nodes)
		if err != nil {
			return err
		}
		next := booklist.Of(book)
		if next.Number == present.Number && slices.EqualFunc(next.Members, present.Members, sameMember) {
			fmt.Fprintf(cmd.OutOrStdout(), "list %d is in force\n", next.Number)
			return nil
		}
		if err := next.Follows(present.List); err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
		o, err := c.review(cmd, present, next)
		if err != nil || c.dryRun {
			return err
		}
		o.writeCaution(cmd.OutOrStdout())
		warnOfUnnamedMembers(cmd, present, next)
		return c.approve(cmd, present, book, args[0])
	})
	c.bind(cmd)
	return cmd
}

func parseMember(text string) (int, error) {
	number, err := strconv.ParseUint(text, 10, 8)
	if err != nil {
		return 0, fmt.Errorf("%q is not the number of a member; foxmq members lists them", text)
	}
	return int(number), nil
}

// command returns a command that calls the function take with each argument, and then proposes the
// change. If joins is true, the change adds members, and the command gets the flags for that.
func (c *change) command(use, short string, joins bool, take func(arg string) error) *cobra.Command {
	cmd := remote.MembersCommand(&cobra.Command{
		Use:   use,
		Short: short,
		Long:  short + ".\n\n" + changeLong,
		Args:  cmdline.Arguments(1, event.MaxMembers),
	},
		func(cmd *cobra.Command, nodes remote.Nodes, args []string) error {
			for _, arg := range args {
				if err := take(arg); err != nil {
					return exit.AsUsage(err)
				}
			}
			return c.propose(cmd, nodes)
		})
	c.bind(cmd)
	cmd.Flags().StringVarP(&c.dir, "output-dir", "O", "",
		"`directory` for the new address book and any generated keys (default list-N)")
	if joins {
		cmd.Long += joinLong
		cmd.Flags().StringSliceVar(&c.publicKeys, "public-key", nil,
			"PEM `files` with the newcomers' public keys, from foxmq address-book new-key")
		cmd.Flags().IntSliceVar(&c.leave, "remove", nil, "`members` to remove by the same change")
	}
	return cmd
}

func (c *change) bind(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "only show what would change")
	cmd.Flags().DurationVar(&c.approvalTTL, "for", time.Hour, "how long the approval stays valid")
	cmd.Flags().DurationVar(&c.wait, "wait", 0,
		"how long to wait for further approvals and for new members; fail if the new list is not in force by then")
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "do not ask before a key is erased")
	cmd.Flags().BoolVar(&c.force, "force", false, "approve even if too few members are active to keep the quorum")
}

var errEarlierList = errors.New("it has an earlier list")

// begin checks the flags and returns the member list in force.
func (c *change) begin(cmd *cobra.Command, nodes remote.Nodes) (*presentList, error) {
	if c.approvalTTL < time.Second || c.approvalTTL > admin.LongestApproval {
		return nil, exit.Usagef("--for: want 1s to %.0fh", admin.LongestApproval.Hours())
	}
	if c.wait < 0 {
		return nil, exit.Usagef("--wait: want a time such as 10m")
	}
	present, err := askPresent(cmd.Context(), nodes)
	if err != nil {
		return nil, err
	}
	for i, asked := range nodes {
		if !slices.Contains(present.known, asked) {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s is left out: %v\n",
				asked.Addr, cmp.Or(errors.Unwrap(present.failures[i]), errEarlierList))
		}
	}
	if present.Level < level.MemberChanges && !present.known[0].AwaitFirstRise(cmd.Context()) {
		return nil, node.ErrLevel
	}
	return present, nil
}

// propose computes the next list, writes its files, and has the nodes approve it.
func (c *change) propose(cmd *cobra.Command, nodes remote.Nodes) error {
	present, err := c.begin(cmd, nodes)
	if err != nil {
		return err
	}
	cmdline.WarnOfPublicKeys(cmd, c.publicKeys)
	book, keys, err := c.book(present)
	if err != nil {
		return err
	}
	out, next := cmd.OutOrStdout(), booklist.Of(book)
	o, err := c.review(cmd, present, next)
	if err != nil || c.dryRun {
		return err
	}
	dir := cmp.Or(c.dir, fmt.Sprintf("list-%d", next.Number))
	path := filepath.Join(dir, config.AddressBookFile)
	if err := addressbook.Write(dir, book, keys, false); err != nil {
		return hint.On(err, fs.ErrExist,
			"foxmq members approve %s goes on with that list; --output-dir names another directory", path)
	}
	fmt.Fprintln(out, "wrote", path)
	o.writeCaution(out)
	warnOfUnnamedMembers(cmd, present, next)
	for _, m := range next.Without(present.List) {
		key := "its own private key"
		if len(keys) > 0 {
			key = filepath.Join(dir, addressbook.KeyFile(m.Number))
		}
		fmt.Fprintf(out, "start member %d with it and %s\n", m.Number, key)
	}
	if len(keys) > 0 {
		fmt.Fprintln(out,
			"no private key has to be copied if newcomers make their own: foxmq address-book new-key --help")
	}
	if err = c.approve(cmd, present, book, path); err != nil && hint.Of(err) == "" {
		err = hint.With(err, "foxmq members approve %s tries again", path)
	}
	return err
}

// book returns the address book of the next list, and the keys that were made for it.
func (c *change) book(present *presentList) (_ *addressbook.Book, keys []*ecdsa.PrivateKey, err error) {
	switch {
	case len(c.publicKeys) > 0 && len(c.publicKeys) != len(c.join):
		return nil, nil, exit.Usagef("--public-key: want %d files, one for each newcomer", len(c.join))
	case !present.Alone && c.ownAddr != "":
		return nil, nil, exit.Usagef("--own-addr is for a node without an address book; edit the book to move a member")
	}
	for i := range c.join {
		m := &c.join[i]
		if slot := present.Slot(m.Number); m.Addr == "" && slot >= 0 {
			m.Addr = present.Members[slot].Addr
		}
		if len(c.publicKeys) > 0 {
			m.Key, err = addressbook.LoadPublicKey(c.publicKeys[i])
		} else {
			var key *ecdsa.PrivateKey
			key, err = addressbook.NewKey()
			if err == nil {
				m.Key, keys = &key.PublicKey, append(keys, key)
			}
		}
		if err != nil {
			return nil, nil, err
		}
	}
	next, err := present.Next(c.leave, c.join)
	switch {
	case err != nil:
		return nil, nil, err
	case present.Alone && c.ownAddr == "":
		return nil, nil, exit.Usagef(
			"the node is alone: say with --own-addr at which host:port (UDP) the others reach it",
		)
	case present.Alone:
		next.Members[0].Addr = c.ownAddr
	}
	book := identity.BookOf(present.founding, next)
	book.Later.Proposed = true
	return book, keys, book.Validate()
}

// writeChange shows how two lists differ.
func writeChange(w io.Writer, present, next *membership.List) error {
	fmt.Fprintf(w, "%s\n%s\n", describeSize(present.Number, present.Size()), describeSize(next.Number, next.Size()))
	t := output.NewTable(w, "NODE\tADDRESS\tKEY\tCHANGE")
	all := slices.Concat(present.Without(next), next.Members)
	slices.SortStableFunc(all, func(a, b membership.Member) int { return a.Number - b.Number })
	for _, m := range all {
		what := "stays"
		if present.Find(m.Key) < 0 {
			what = "joins"
		} else if next.Find(m.Key) < 0 {
			what = "leaves"
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\n", m.Number, m.Addr, addressbook.Fingerprint(m.Key), what)
	}
	return t.Flush()
}
