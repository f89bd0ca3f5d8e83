package cli

import (
	"fmt"

	"github.com/spf13/pflag"
)

// Printer says how messages are printed. Most fields are flags.
type Printer struct {
	Order bool // print the place of each message before it

	safe    bool // the output is a terminal
	format  string
	verbose bool
	json    bool
	noEnd   bool
	parsed  Format
	number  int
}

// Bind adds the flags.
func (p *Printer) Bind(flags *pflag.FlagSet) {
	flags.BoolVarP(&p.verbose, "verbose", "v", false, "print the topic before the payload")
	flags.StringVarP(&p.format, "format", "F", "", "print in a `format` as mosquitto_sub has them, such as '%I %t %p'")
	flags.BoolVar(&p.json, "json", false, "print each message as a JSON object in one line")
	flags.BoolVarP(&p.noEnd, "no-newline", "N", false, "print no end of line behind a message")
}

// Ready parses the format. Call it after the flags are parsed. Terminal says whether the output is a terminal.
func (p *Printer) Ready(terminal bool) (err error) {
	p.safe = terminal
	format := p.format
	switch {
	case format != "":
	case p.json:
		format = "%j"
	case p.verbose:
		format = "%t %p"
	default:
		format = "%p"
	}
	if p.Order && p.format == "" && !p.json {
		format = "%i %T " + format
	}
	if p.parsed, err = ParseFormat(format); err != nil {
		return fmt.Errorf("--format %q: %w", p.format, err)
	}
	return nil
}

// Append appends a message as it is to be printed.
func (p *Printer) Append(dst []byte, m *Message) []byte {
	p.number++
	m.Number, m.Safe = p.number, p.safe
	if len(m.Payload) == 0 && p.format == "" && !p.json && !p.Order { // as mosquitto_sub does
		if !p.verbose || p.noEnd {
			return dst
		}
		m.Payload = []byte("(null)")
	}
	dst = p.parsed.Append(dst, m)
	if p.noEnd {
		return dst
	}
	return append(dst, '\n')
}
