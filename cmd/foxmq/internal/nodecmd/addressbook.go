package nodecmd

import (
	"cmp"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/addressbook/kubernetes"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// NewAddressBook returns the command foxmq address-book.
func NewAddressBook() *cobra.Command {
	return cmdline.NewGroup("address-book", "Write the list of a cluster's nodes, and their keys",
		newFromRange(), newFromList(), newNewKey())
}

func newNewKey() *cobra.Command {
	cmd := cmdline.NewCommand("new-key",
		"Create a node's private key on the node's own machine, and print the public key")
	cmd.Long = `Create a node's private key on the node's own machine, and print the public key.

Pass the public key to --public-key of foxmq address-book from-list, foxmq members add or foxmq
members replace. Then copy the address book that this writes into the key's directory.

Existing files are never replaced. Of several keys, a node uses the one in its address book.`
	dir := cmd.Flags().StringP("output-dir", "O", config.DefaultDir, "the node's configuration `directory`")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		key, err := addressbook.NewKey()
		if err != nil {
			return err
		}
		path, public, err := addressbook.WriteKey(*dir, key)
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "wrote", path)
		_, err = cmd.OutOrStdout().Write(public)
		return err
	}
	return cmd
}

func newFromRange() *cobra.Command {
	var out bookOutput
	cmd := cmdline.NewCommand("from-range IP START END",
		"Write an address book for nodes on one IP address, with the UDP ports from START to END")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ip, err := netip.ParseAddr(args[0])
		if err != nil {
			return exit.Usagef("%q is not an IP address", args[0])
		}
		start, startErr := parsePort(args[1])
		end, endErr := parsePort(args[2])
		if err := cmp.Or(startErr, endErr); err != nil {
			return err
		}
		addrs, err := addressbook.Range(ip, start, end)
		if err != nil {
			return exit.AsUsage(err)
		}
		return out.write(cmd, addrs)
	}
	out.bind(cmd)
	return cmd
}

func newFromList() *cobra.Command {
	var out bookOutput
	cmd := cmdline.NewCommand("from-list ADDR...",
		"Write an address book for nodes at the given UDP addresses, each host:port")
	cmd.Args = cmdline.Arguments(1, event.MaxMembers)
	cmd.RunE = out.write
	out.bind(cmd)
	return cmd
}

func parsePort(s string) (uint16, error) {
	port, err := strconv.ParseUint(s, 10, 16)
	if err != nil || port == 0 {
		return 0, exit.Usagef("%q is not a port from 1 to 65535", s)
	}
	return uint16(port), nil
}

// bookOutput holds the flags that control where and how an address book is written.
type bookOutput struct {
	dir        string
	secret     string // name of a Kubernetes Secret to create instead of files
	force      bool
	ifMissing  bool
	publicKeys []string // paths of public key files; if empty, the command generates the keys
}

func (o *bookOutput) bind(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&o.dir, "output-dir", "O", "foxmq.d", "`directory` for address-book.toml and key_N.pem")
	cmd.Flags().BoolVarP(&o.force, "force", "f", false, "replace files that exist")
	cmd.Flags().BoolVar(&o.ifMissing, "if-missing", false, "do nothing if the address book or the Secret exists")
	cmd.Flags().StringVar(&o.secret, "kubernetes-secret", "",
		"in a pod: create a Secret of this `name` instead of files")
	cmd.Flags().StringSliceVar(&o.publicKeys, "public-key", nil,
		"PEM `files` with the nodes' public keys, from new-key (default: generate new keys)")
}

func (o *bookOutput) write(cmd *cobra.Command, addrs []string) error {
	switch {
	case o.force && o.ifMissing:
		return exit.Usagef("--force replaces what --if-missing keeps; give only one")
	case o.secret != "" && (o.force || cmd.Flags().Changed("output-dir")):
		return exit.Usagef("--kubernetes-secret writes no files; leave out --force and --output-dir")
	}

	cmdline.WarnOfPublicKeys(cmd, o.publicKeys)
	book, keys, err := o.book(addrs)
	if err != nil {
		return err
	}
	if o.secret != "" {
		return o.writeSecret(cmd, book, keys)
	}
	return o.writeFiles(cmd, book, keys)
}

func (o *bookOutput) writeFiles(cmd *cobra.Command, book *addressbook.Book, keys []*ecdsa.PrivateKey) error {
	path := filepath.Join(o.dir, config.AddressBookFile)
	if o.ifMissing && files.Exists(path) {
		fmt.Fprintln(cmd.OutOrStdout(), "kept", path)
		return nil
	}

	if err := addressbook.Write(o.dir, book, keys, o.force); err != nil {
		if o.ifMissing {
			return hint.On(err, fs.ErrExist, "put this key's address book back, or move the keys away to begin anew")
		}
		return hint.On(err, fs.ErrExist, "--force replaces it; keys that are replaced are gone")
	}

	rest := " and a key_N.pem for each"
	if len(keys) == 0 {
		rest = "; copy it to each node, beside the key that was made there"
	}
	fmt.Fprintf(cmd.OutOrStdout(), "wrote %s (nodes: %d)%s\n", path, len(book.Members), rest)
	return nil
}

func (o *bookOutput) writeSecret(cmd *cobra.Command, book *addressbook.Book, keys []*ecdsa.PrivateKey) error {
	contents, err := addressbook.Files(book, keys)
	if err != nil {
		return err
	}
	warn := func(text string) { output.Warn(cmd.ErrOrStderr(), text) }
	secrets, err := kubernetes.InPod(os.Getenv, kubernetes.AccountDir, warn)
	if err != nil {
		return err
	}

	switch err := secrets.Create(cmd.Context(), o.secret, contents); {
	case err == nil:
		fmt.Fprintf(cmd.OutOrStdout(), "wrote the Secret %s (nodes: %d)\n", o.secret, len(book.Members))
	case !errors.Is(err, fs.ErrExist):
		return fmt.Errorf("create the Secret %s: %w", o.secret, err)
	case o.ifMissing:
		fmt.Fprintln(cmd.OutOrStdout(), "kept the Secret", o.secret)
	default:
		return hint.With(fmt.Errorf("the Secret %s exists", o.secret), "--if-missing keeps it")
	}
	return nil
}

// book returns the book for the addresses, and the keys that were made for it.
func (o *bookOutput) book(addrs []string) (*addressbook.Book, []*ecdsa.PrivateKey, error) {
	if len(o.publicKeys) == 0 {
		return addressbook.Generate(addrs)
	}
	if len(o.publicKeys) != len(addrs) {
		return nil, nil, exit.Usagef("--public-key: want %d files, one for each address", len(addrs))
	}
	book := &addressbook.Book{}
	for i, file := range o.publicKeys {
		key, err := addressbook.LoadPublicKey(file)
		if err != nil {
			return nil, nil, err
		}
		book.Members = append(book.Members, addressbook.Member{Key: key, Addr: addrs[i]})
	}
	return book, nil, book.Validate()
}
