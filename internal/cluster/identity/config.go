package identity

import (
	"path/filepath"
	"strconv"
)

// Config says where a node's files are. The fields are named and explained as in foxmq.Options.
type Config struct {
	Dir           string
	DataDir       string
	SecretKeyFile string
	SecretKey     string
	LookOnly      bool // create no files; a new node that runs alone then has no address book and no key
}

func (c *Config) file(name string) string { return filepath.Join(c.Dir, name) }

// nodeDataDir returns the directory for the data of the node with that number.
func (c *Config) nodeDataDir(node int) string {
	if c.DataDir != "" {
		return c.DataDir
	}
	return filepath.Join(c.Dir, "data", strconv.Itoa(node))
}
