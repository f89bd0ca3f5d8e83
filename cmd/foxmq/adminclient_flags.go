package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/config"
)

// adminAccess is what a command uses for all admin listeners that it asks. The zero value has no token, and trusts the system's
// authorities.
type adminAccess struct {
	token    string       // that the command was given, or ""
	secure   *http.Client // trusts the authorities of --admin-ca-file; nil: there is no such file
	warnings io.Writer    // nil: none are written
}

// client returns a client for the admin listener at an address.
func (a adminAccess) client(addr string) *adminClient {
	return &adminClient{adminAccess: a, addr: addr}
}

// localClient returns a client for the node on this machine that has that configuration directory.
func (a adminAccess) localClient(dir string) *adminClient {
	c := a.client(localAdmin(dir))
	c.local = true
	return c
}

// localAdmin returns the address of the admin listener of the node on this machine, which has that configuration directory.
func localAdmin(dir string) string {
	if addr := config.Lookup(os.Getenv, dir, "admin-addr"); addr != "" {
		return addr
	}
	if data := config.Lookup(os.Getenv, dir, "data-dir"); data != "" {
		return admin.LocalAddr([]string{data})
	}
	var dataDirs []string
	entries, _ := os.ReadDir(filepath.Join(dir, "data")) // none: the default address has to do
	for _, e := range entries {
		if _, err := parseMember(e.Name()); err == nil {
			dataDirs = append(dataDirs, filepath.Join(dir, "data", e.Name()))
		}
	}
	return admin.LocalAddr(dataDirs)
}

// accessFlags are the flags by which a command is told the token of admin listeners, and whom to trust for their certificates.
type accessFlags struct {
	settings foxmq.Options
	caFile   string
	flags    *pflag.FlagSet
}

// newTokenFlags adds such flags to a command.
func newTokenFlags(cmd *cobra.Command) *accessFlags {
	return newAccessFlags(cmd, "admin-token-file", "admin-token")
}

// newAccessFlags adds --admin-ca-file to a command, and the named settings of a node.
func newAccessFlags(cmd *cobra.Command, settings ...string) *accessFlags {
	f := &accessFlags{flags: pflag.NewFlagSet("access", pflag.ContinueOnError)}
	if len(settings) > 0 {
		config.Bind(f.flags, &f.settings, settings...)
	}
	f.flags.StringVar(&f.caFile, "admin-ca-file", "", "ask by TLS, and trust the certificates in this PEM `file`")
	cmd.Flags().AddFlagSet(f.flags)
	return f
}

// access returns what the flags say, or else the environment.
func (f *accessFlags) access(cmd *cobra.Command) (a adminAccess, err error) {
	a.warnings = cmd.ErrOrStderr()
	if err := config.MergeEnv(f.flags, os.Getenv); err != nil {
		return a, err
	}
	if a.token, err = config.Token(f.settings.AdminToken, f.settings.AdminTokenFile); err == nil && f.caFile != "" {
		a.secure, err = trusting(f.caFile)
	}
	return a, err
}
