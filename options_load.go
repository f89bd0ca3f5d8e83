package foxmq

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/server"
)

// Load returns the Options that foxmq run would use with a configuration directory: its foxmq.toml,
// variables of the environment, and defaults.
func Load(dir string) (Options, error) {
	o := Options{Dir: dir, SourcesFile: filepath.Join(dir, config.SettingsFile)}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.Bind(flags, &o)
	if err := config.Merge(flags, os.Getenv, o.SourcesFile); err != nil {
		return Options{}, err
	}

	o.AdminFallback = !flags.Changed("admin-addr")
	return o, nil
}

// LocalCluster returns the Options of n nodes that form a cluster on this machine's loopback. Run
// each with its own Server. The cluster is stored in dir, so another call with the same directory
// returns the same cluster with its data. The nodes' ports are free now, but not reserved: in parallel
// tests, use package foxmqtest.
func LocalCluster(dir string, n int) ([]Options, error) {
	if n < 1 {
		return nil, fmt.Errorf("foxmq: a cluster needs at least 1 node, not %d", n)
	}

	book, err := addressbook.Load(filepath.Join(dir, config.AddressBookFile))
	if errors.Is(err, os.ErrNotExist) {
		book, err = createLocalBook(dir, n)
	}
	if err != nil {
		return nil, err
	}
	if len(book.Members) != n {
		return nil, fmt.Errorf("foxmq: %s has a cluster of %d nodes, not %d", dir, len(book.Members), n)
	}

	all := make([]Options, n)
	for i := range all {
		all[i] = Options{Dir: dir, SecretKeyFile: filepath.Join(dir, addressbook.KeyFile(i))}
	}
	return all, nil
}

// createLocalBook writes an address book with free ports, and the members' keys.
func createLocalBook(dir string, n int) (*addressbook.Book, error) {
	addrs := make([]string, n)
	for i := range addrs {
		l, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close() // keep all ports open until the end, so that none is chosen twice
		addrs[i] = l.LocalAddr().String()
	}

	book, keys, err := addressbook.Generate(addrs)
	if err != nil {
		return nil, err
	}
	return book, addressbook.Write(dir, book, keys, false)
}

// Check reads the files that a Server with these options, which must be valid, would read. It
// returns all mistakes in the files, and logs a warning for anything that is only suspicious. It
// opens no port and writes no file. The context limits the DNS lookups.
func (o *Options) Check(ctx context.Context) error {
	resolved := *o
	_ = resolved.resolve() // Validate reports that

	return server.Check(ctx, resolved.parts())
}
