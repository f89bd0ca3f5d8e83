package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Properties holds MQTT 5 properties that are given in the syntax of Mosquitto's clients: -D
// publish content-type text/plain. The flag parser takes only the first word as the value of -D and
// leaves the others among the positional arguments, where Rest finds them. The words may also be
// quoted as one value.
type Properties struct {
	flags   *pflag.FlagSet
	partial []partialProperty
	wire    map[string][]byte // the encoded properties, by packet name
}

// partialProperty is a -D flag whose remaining words are among the arguments.
type partialProperty struct {
	packet string
	at     int // the index of its first remaining word among the positional arguments
}

// reservedProperties maps the properties that the client sets itself to the error for a user who
// tries to set them.
var reservedProperties = map[string]string{
	"connect session-expiry-interval": "the session's expiry is a flag, --session-expiry",
	"connect receive-maximum":         "the client sets the receive maximum itself",
	"connect topic-alias-maximum":     "the client takes no topic aliases",
}

func (p *Properties) bind(flags *pflag.FlagSet) {
	p.flags, p.wire = flags, map[string][]byte{}
	flags.VarP(p, "property", "D", "MQTT 5 property, such as: -D publish content-type text/plain")
}

// Set implements pflag.Value.
func (p *Properties) Set(s string) error {
	packet, rest, whole := strings.Cut(s, " ")
	if !whole {
		p.partial = append(p.partial, partialProperty{packet, p.flags.NArg()})
		return nil
	}
	name, value, _ := strings.Cut(rest, " ")
	return p.add(append([]string{packet, name}, strings.SplitN(value, " ", mqtt.PropertyValues(name))...))
}

// String implements pflag.Value.
func (p *Properties) String() string { return "" }

// Type implements pflag.Value.
func (p *Properties) Type() string { return "packet name value" }

func (p *Properties) add(words []string) (err error) {
	words[0] = strings.ToLower(words[0])
	if other := reservedProperties[words[0]+" "+words[min(1, len(words)-1)]]; other != "" {
		return errors.New(other)
	}
	p.wire[words[0]], err = mqtt.AppendProperty(p.wire[words[0]], words...)
	return err
}

// Rest parses the words in args that belong to -D flags, and returns the other arguments.
func (p *Properties) Rest(args []string) ([]string, error) {
	var rest []string
	done := 0
	for _, b := range p.partial {
		at := max(b.at, done)
		rest = append(rest, args[done:at]...)
		done = len(args)
		if at < len(args) {
			done = min(at+1+mqtt.PropertyValues(args[at]), len(args))
		}
		if err := p.add(append([]string{b.packet}, args[at:done]...)); err != nil {
			return nil, fmt.Errorf("--property: %w", err)
		}
	}
	return append(rest, args[done:]...), nil
}

// Of returns the encoded properties for a packet name such as "publish".
func (p *Properties) Of(packet string) []byte { return slices.Clip(p.wire[packet]) }
