package main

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
	"github.com/foxmq/foxmq/internal/config"
)

// devDefaults are the defaults of foxmq dev that differ from those of foxmq run. Besides, all addresses are on loopback.
var devDefaults = map[string]string{"allow-anonymous-login": "true", "keep-stream": "24h,256MiB", "log": "compact"}

// notForDev has the settings of foxmq run that foxmq dev cannot take, each with the reason.
var notForDev = map[string]string{
	"secret-key":      "it makes a new key for each node",
	"secret-key-file": "it makes a new key for each node",
	"data-dir":        "its data is temporary; TMPDIR says where",
	"cluster-addr":    "its nodes talk on loopback; --cluster-port says where",
}

// forOneNode has the settings that several nodes cannot share.
var forOneNode = []string{"unix-socket", "server-reference"}

// portFlags are the flags of foxmq dev that set only the port of a listener.
var portFlags = map[string]string{"mqtt": "port", "admin": "admin-port"}

// devSettings are the settings of foxmq run as foxmq dev takes them.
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

// apply completes the settings from the environment and gives them to d. Typed has all flags of the command line.
func (s *devSettings) apply(d *dev, typed *pflag.FlagSet) error {
	ignored, err := s.refuse(d, typed)
	if err != nil {
		return err
	}
	for _, err := range unread(s.flags) {
		fmt.Fprintln(d.err, "foxmq: warning:", err)
	}
	getenv := func(name string) string {
		if slices.Contains(ignored, name) || name == "SECRET_KEY" {
			return ""
		}
		return os.Getenv(name)
	}
	if err := errors.Join(config.MergeEnv(s.flags, getenv), s.options.Validate()); err != nil {
		return err
	}
	o := &s.options
	d.logFormat, d.hasToken = o.LogFormat, o.AdminToken != "" || o.AdminTokenFile != ""
	d.adminTLS, d.needsLogin = o.AdminTLS || o.AdminTLSCertFile != "", !o.AllowAnonymousLogin
	if l := s.listener("mqtt", "tcp"); s.flags.Changed(l.flag()) {
		d.mqttHost, d.mqttPort = l.host, l.port
	}
	if l := s.listener("admin", "tcp"); s.flags.Changed(l.flag()) {
		d.adminHost, d.adminPort = l.host, l.port
	}
	for _, l := range []devListener{
		s.listener("mqtts", "tcp"), s.listener("websockets", "tcp"), s.listener("secure-websockets", "tcp"), s.listener("quic", "udp"),
	} {
		if on, _ := s.flags.GetBool(l.name); on { // fails only for a flag of another type
			d.listeners = append(d.listeners, l)
		}
	}
	s.flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed || devDefaults[f.Name] != "" {
			d.settings = append(d.settings, config.Variable(f.Name)+"="+f.Value.String())
		}
	})
	return nil
}

// refuse returns an error for a flag that does not apply to the cluster, and the variables that are to be ignored. Such a variable is
// no error, since it may be meant for a foxmq run in the same shell.
func (s *devSettings) refuse(d *dev, typed *pflag.FlagSet) (ignored []string, err error) {
	reasons := maps.Clone(notForDev)
	for _, flag := range forOneNode {
		if d.nodes > 1 {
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
			return nil, usagef("foxmq dev cannot take --%s: %s", flag, reasons[flag])
		}
		if name := config.Variable(flag); os.Getenv(name) != "" {
			fmt.Fprintf(d.err, "foxmq: warning: foxmq dev ignores %s: %s\n", name, reasons[flag])
			ignored = append(ignored, name)
		}
	}
	return ignored, nil
}

// listener returns where the first node listens, by the setting NAME-addr.
func (s *devSettings) listener(name, network string) devListener {
	l := devListener{name: name, network: network}
	host, port, _ := net.SplitHostPort(s.flags.Lookup(l.flag()).Value.String()) // the flag has checked both
	l.host = cmp.Or(host, "0.0.0.0")
	l.port, _ = strconv.Atoi(port)
	return l
}
