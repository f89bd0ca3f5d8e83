package foxmq

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
)

// Load returns the Options that foxmq run would use with a configuration directory: its foxmq.toml, variables of the environment,
// and defaults.
func Load(dir string) (Options, error) {
	o := Options{Dir: dir, SourcesFile: filepath.Join(dir, config.SettingsFile)}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.Bind(flags, &o)
	if err := config.Merge(flags, os.Getenv, filepath.Join(dir, config.SettingsFile)); err != nil {
		return Options{}, err
	}
	o.AdminFallback = !flags.Changed("admin-addr")
	return o, nil
}

// LocalCluster returns the Options of n nodes that make a cluster on the loopback of this machine, each to be run by a Server of its
// own. The cluster is kept in dir: who calls it again with the same directory gets the same cluster with its data.
func LocalCluster(dir string, n int) ([]Options, error) {
	if n < 1 {
		return nil, fmt.Errorf("foxmq: a cluster of %d nodes", n)
	}
	book, err := addressbook.Load(filepath.Join(dir, config.AddressBookFile))
	if errors.Is(err, os.ErrNotExist) {
		book, err = foundLocal(dir, n)
	}
	if err != nil {
		return nil, err
	}
	if len(book.Members) != n {
		return nil, fmt.Errorf("foxmq: %s has a cluster of %d nodes, not %d", dir, len(book.Members), n)
	}
	all := make([]Options, n)
	for i := range all {
		all[i] = Options{Dir: dir, SecretKeyFile: filepath.Join(dir, fmt.Sprintf("key_%d.pem", i))}
	}
	return all, nil
}

// foundLocal writes an address book with free ports, and its keys.
func foundLocal(dir string, n int) (*addressbook.Book, error) {
	addrs := make([]string, n)
	for i := range addrs {
		l, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close() // when all are known, so that none comes twice
		addrs[i] = l.LocalAddr().String()
	}
	book, keys, err := addressbook.Generate(addrs)
	if err != nil {
		return nil, err
	}
	return book, addressbook.Write(dir, book, keys, false)
}
