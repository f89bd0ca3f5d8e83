package config

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/util/hint"
)

const variablePrefix = "FOXMQ_"

// injected are variables that Kubernetes makes from the name of a service: of one called foxmq, FOXMQ_SERVICE_HOST,
// FOXMQ_PORT_1883_TCP_ADDR and others. Their addresses begin with the protocol: FOXMQ_PORT=tcp://10.0.0.1:1883.
var injected = regexp.MustCompile(`^[^=]*_SERVICE_(HOST|PORT)|^[^=]*_PORT_\d+_(TCP|UDP|SCTP)|=(tcp|udp|sctp)://`)

// Unread returns an error for each variable of the environment that looks like a setting, and that nothing reads: neither these flags nor
// others with the given names.
func Unread(flags *pflag.FlagSet, environ []string, others ...string) (errs []error) {
	read := []string{"LOG"} // by package logging
	for _, flag := range append(names(flags), others...) {
		read = append(read, strings.TrimPrefix(Variable(flag), variablePrefix))
	}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		typed, ours := strings.CutPrefix(name, variablePrefix)
		if ours && value != "" && !slices.Contains(read, typed) && !injected.MatchString(entry) {
			err := hint.With(errors.New(name+": nothing reads this variable"), helpHint)
			errs = append(errs, hint.OnTypo(err, variablePrefix, typed, read))
		}
	}
	return errs
}

const helpHint = "foxmq run --help lists the settings"

// names returns the names of all flags.
func names(flags *pflag.FlagSet) (all []string) {
	flags.VisitAll(func(f *pflag.Flag) { all = append(all, f.Name) })
	return all
}
