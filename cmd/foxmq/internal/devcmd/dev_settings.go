package devcmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/procmem"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// devDefaults holds the defaults of foxmq dev that differ from those of foxmq run. In addition, all
// addresses default to loopback.
var devDefaults = map[string]string{"allow-anonymous-login": "true", "keep-stream": "24h,256MiB", "log": "compact"}

// notForDev has the settings of foxmq run that foxmq dev cannot take, each with the reason.
var notForDev = map[string]string{
	"secret-key":      "it makes a new key for each node",
	"secret-key-file": "it makes a new key for each node",
	"join":            "it makes a cluster of its own; --followers adds followers",
	"join-file":       "it makes a cluster of its own; --followers adds followers",
	"data-dir":        "its data is temporary; TMPDIR sets the directory",
	"cluster-addr":    "its nodes communicate on loopback; --cluster-port sets their ports",
}

// forOneNode has the settings that several nodes cannot share.
var forOneNode = []string{"unix-socket", "server-reference"}

// portFlags maps a listener's name to the flag of foxmq dev that sets only its port.
var portFlags = map[string]string{"mqtt": "port", "admin": "admin-port"}

// devSettings holds the settings of foxmq run that foxmq dev accepts.
type devSettings struct {
	options foxmq.Options
	flags   *pflag.FlagSet
}

func newDevSettings() *devSettings {
	s := &devSettings{flags: pflag.NewFlagSet("dev", pflag.ContinueOnError)}
	config.Bind(s.flags, &s.options)
	s.flags.VisitAll(func(f *pflag.Flag) {
		f.Hidden = notForDev[f.Name] != ""
		f.DefValue = cmp.Or(devDefaults[f.Name], strings.Replace(f.DefValue, "0.0.0.0:", loopbackHost+":", 1))
		if err := f.Value.Set(f.DefValue); err != nil {
			panic("default of --" + f.Name + ": " + err.Error())
		}
	})
	return s
}

// apply completes the settings from the environment and stores them in d. The flag set "typed" has
// all flags of the command line.
func (s *devSettings) apply(d *dev, typed *pflag.FlagSet) error {
	ignored, err := s.rejectUnsupported(d, typed)
	if err != nil {
		return err
	}
	for _, err := range nodeconfig.UnusedVariables(s.flags) {
		fmt.Fprintln(d.err, "foxmq: warning:", err)
		fmt.Fprintln(d.err, "foxmq: hint:", hint.Of(err))
	}
	getenv := func(name string) string {
		if slices.Contains(ignored, name) || name == "SECRET_KEY" {
			return ""
		}
		return nodeconfig.Getenv(name)
	}
	if err := errors.Join(config.MergeEnv(s.flags, getenv), s.options.Validate()); err != nil {
		return err
	}
	o := &s.options
	d.adminToken, err = config.Token(o.AdminToken, o.AdminTokenFile)
	if err != nil {
		return err
	}

	d.logFormat = o.LogFormat
	d.adminTLS, d.needsLogin = o.AdminTLS || o.AdminTLSCertFile != "", !o.AllowAnonymousLogin
	if l := s.listener("mqtt", "tcp"); s.flags.Changed(l.flag()) {
		d.mqttHost, d.mqttPort = l.host, l.port
	}
	if l := s.listener("admin", "tcp"); s.flags.Changed(l.flag()) {
		d.adminHost, d.adminPort = l.host, l.port
	}
	for _, l := range []devListener{
		s.listener("mqtts", "tcp"),
		s.listener("websockets", "tcp"),
		s.listener("secure-websockets", "tcp"),
		s.listener("quic", "udp"),
	} {
		if on, _ := s.flags.GetBool(l.name); on { // fails only for a flag of another type
			d.listeners = append(d.listeners, l)
		}
	}
	s.flags.VisitAll(func(f *pflag.Flag) {
		if (!f.Changed || f.Value.String() == "") && devDefaults[f.Name] == "" {
			return
		}

		variable := config.Variable(f.Name) + "=" + f.Value.String()
		if config.IsForMembers(f) {
			d.memberSettings = append(d.memberSettings, variable)
		} else {
			d.settings = append(d.settings, variable)
		}
	})
	if o.MaxMemory == 0 {
		d.settings = append(d.settings, fmt.Sprintf("FOXMQ_MAX_MEMORY=%d", procmem.Shared(procmem.Find(), d.size())))
	}
	return nil
}

// rejectUnsupported returns an error if a flag was given that foxmq dev cannot take. If such a
// setting comes from an environment variable, it only warns and returns the variable's name, since
// the variable may be meant for a foxmq run in the same shell.
func (s *devSettings) rejectUnsupported(d *dev, typed *pflag.FlagSet) (ignored []string, err error) {
	reasons := maps.Clone(notForDev)
	for _, flag := range forOneNode {
		switch {
		case d.followers > 0:
			reasons[flag] = "several nodes cannot share it, and followers are nodes too"
		case d.nodes > 1:
			reasons[flag] = "several nodes cannot share it; add --nodes 1"
		}
	}
	for name, flag := range portFlags {
		if typed.Changed(flag) {
			reasons[name+"-addr"] = "--" + flag + " is given too"
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(reasons)) {
		if typed.Changed(flag) {
			return nil, exit.Usagef("foxmq dev cannot take --%s: %s", flag, reasons[flag])
		}
		if name := config.Variable(flag); os.Getenv(name) != "" {
			fmt.Fprintf(d.err, "foxmq: warning: foxmq dev ignores %s: %s\n", name, reasons[flag])
			ignored = append(ignored, name)
		}
	}
	return ignored, nil
}

// listener returns the listener with the given name, with the first node's host and port from the
// setting <name>-addr.
func (s *devSettings) listener(name, network string) devListener {
	l := devListener{name: name, network: network}
	host, port, _ := net.SplitHostPort(s.flags.Lookup(l.flag()).Value.String()) // the flag has checked both
	l.host = cmp.Or(host, "0.0.0.0")
	if host == "" && s.options.ExactAddresses {
		l.host = anyHost
	}
	l.port, _ = strconv.Atoi(port)
	return l
}
