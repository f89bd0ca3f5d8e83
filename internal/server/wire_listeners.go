package server

import (
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/util/container"
)

// checkAddresses returns an error if two of the node's listeners need the same port.
func (c *Config) checkAddresses() error { return c.Listeners.CheckAddresses(c.AdminFallback) }

// pinPorts writes the ports that the system has chosen into the configuration, so that later
// instances listen on the same ones.
func (s *Server) pinPorts(i *Instance) {
	c := &s.config.Listeners
	c.Tables = slices.Clone(c.Tables) // the running listeners read the old ones
	for _, spec := range c.Specs() {
		c.PinPort(spec.Name, i.listeners.Addr(spec.Name))
	}

	if i.admin != nil {
		c.PinPort("admin", i.admin.Addr())
	}
}

// warnOfListeners warns of access rules and sources that probably name the wrong listener.
func (i *Instance) warnOfListeners() {
	named, open := i.sources.Listeners()
	i.warnOfUnknownListeners("a user source", named)
	i.warnOfPublicListeners(open,
		"a user source allows everything to everybody who reaches a listener from another machine",
		"bind it to 127.0.0.1, or give the source a password-file or an acl-file")
	if i.users == nil {
		return
	}

	named, trusted := i.users.AccessListeners()
	i.warnOfUnknownListeners("an access rule", named)
	i.warnOfPublicListeners(trusted, "an access rule trusts everybody who reaches a listener from another machine",
		"bind it to 127.0.0.1, or add networks to the rule")
}

// warnOfUnknownListeners warns of the names that no listener has. That is no error, since nodes with
// different listeners may share their files.
func (i *Instance) warnOfUnknownListeners(who string, names []string) {
	known := container.Map(i.config.Listeners.Specs(), func(s listener.Spec) string { return s.Name })
	for _, name := range names {
		if !slices.Contains(known, name) {
			i.log.Warn(who+" names a listener that this node does not have",
				zap.String("listener", name), zap.Strings("listeners", known))
		}
	}
}

// warnOfPublicListeners warns of those named listeners that strangers can connect to.
func (i *Instance) warnOfPublicListeners(names []string, warning, remedy string) {
	for _, spec := range i.config.Listeners.Specs() {
		if slices.Contains(names, spec.Name) && !spec.IsLocal() && !spec.TLSRequireClientCert {
			i.log.Warn(warning, zap.String("listener", spec.Name), zap.String("hint", remedy))
		}
	}
}
