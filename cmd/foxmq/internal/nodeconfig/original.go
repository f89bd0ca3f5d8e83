package nodeconfig

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// The original FoxMQ 0.3 can admit a node that is not in the address book, if an authority has
// signed its certificate. Scripts that were written for it still start a node, but that admits no
// such peer.

// originalFlags are the flags of that feature. The original also reads each from a variable without
// FOXMQ_, such as CLUSTER_CERT.
var originalFlags = []string{"cluster-cert", "cluster-root-cert", "cluster-accept-peer-with-cert"}

// originalKeyFile is the original's variable for --secret-key-file.
const originalKeyFile = "SECRET_KEY_FILE"

// AcceptOriginalFlags adds the original's flags that have no effect here. The help does not list
// them.
func AcceptOriginalFlags(flags *pflag.FlagSet) {
	flags.String("cluster-cert", "", "")
	flags.String("cluster-root-cert", "", "")
	flags.Bool("cluster-accept-peer-with-cert", false, "")
	for _, name := range originalFlags {
		flags.Lookup(name).Hidden = true
	}
}

// IgnoredOriginals returns the warnings about the original's flags and variables that were given,
// and have no effect. Call it after Complete.
func IgnoredOriginals(o *foxmq.Options, flags *pflag.FlagSet) (errs []error) {
	var given []string
	for _, name := range originalFlags {
		variable := strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		if flags.Changed(name) {
			given = append(given, "--"+name)
		} else if os.Getenv(variable) != "" {
			given = append(given, variable)
		}
	}
	if len(given) > 0 {
		err := fmt.Errorf("this node ignores %s: no certificate admits a peer", strings.Join(given, ", "))
		errs = append(errs, hint.With(err, "%s", config.PeersAdvice))
	}

	if namesAnotherMember(o) {
		err := fmt.Errorf("this node ignores %s, since it has found the key of another member", originalKeyFile)
		errs = append(errs, hint.With(err, "set %s instead", config.Variable("secret-key-file")))
	}
	return errs
}

// takeOriginalKeyFile uses the original's variable only if the node cannot start without it. Other
// programs have a variable of that name too, and a node that runs must keep its key.
func takeOriginalKeyFile(o *foxmq.Options) {
	with, ok := withOriginalKeyFile(o)
	if !ok {
		return
	}
	if _, err := LoadIdentity(o, true); err == nil {
		return
	}
	if _, err := LoadIdentity(with, true); err == nil {
		o.SecretKeyFile = with.SecretKeyFile
	}
}

// namesAnotherMember reports whether the original's variable would make this node another member.
func namesAnotherMember(o *foxmq.Options) bool {
	with, ok := withOriginalKeyFile(o)
	if !ok {
		return false
	}

	present, err := LoadIdentity(o, true)
	if err != nil {
		return false
	}
	named, err := LoadIdentity(with, true)
	return err == nil && named.Self != present.Self
}

// withOriginalKeyFile returns a copy of the options with the key of the original's variable. Ok is
// false if that is not set, or a setting names the key.
func withOriginalKeyFile(o *foxmq.Options) (_ *foxmq.Options, ok bool) {
	with := *o
	with.SecretKeyFile = os.Getenv(originalKeyFile)
	return &with, with.SecretKeyFile != "" && o.SecretKeyFile == "" && o.SecretKey == ""
}
