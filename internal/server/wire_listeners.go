package server

import (
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener"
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

// warnOfListenerNames warns of access rules and sources that probably name the wrong listener. That is
// no error, since nodes with different listeners may share these files.
func (i *Instance) warnOfListenerNames() {
	specs := map[string]listener.Spec{}
	var known []string
	for _, spec := range i.config.Listeners.Specs() {
		specs[spec.Name] = spec
		known = append(known, spec.Name)
	}

	warnIfUnknown := func(who string, names []string) {
		for _, name := range names {
			if !slices.Contains(known, name) {
				i.log.Warn(who+" names a listener that this node does not have",
					zap.String("listener", name), zap.Strings("listeners", known))
			}
		}
	}
	warnIfUnknown("a user source", i.sources.Listeners())
	if i.users == nil {
		return
	}
	named, trusted := i.users.AccessListeners()
	warnIfUnknown("an access rule", named)

	for _, name := range trusted {
		if spec, ok := specs[name]; ok && !spec.IsLocal() && !spec.TLSRequireClientCert {
			i.log.Warn("an access rule trusts everybody who reaches a listener from another machine",
				zap.String("listener", name), zap.String("hint", "bind it to 127.0.0.1, or add networks to the rule"))
		}
	}
}
