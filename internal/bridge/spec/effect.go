package spec

import (
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// maxWarnings limits the warnings about one bridge.
const maxWarnings = 10

// Warnings describes the first of the bridge's rules that can have no effect.
func (p *Plan) Warnings(s topic.Settings) (warnings []string) {
	const shadowed = "an earlier rule matches all of its topics, and only the first applies"
	warn := func(direction, filter, why string) {
		if why != "" && len(warnings) < maxWarnings {
			warnings = append(warnings, fmt.Sprintf("the %s rule for %.200q has no effect: %s", direction, filter, why))
		}
	}

	for i, o := range p.Out {
		why := topic.NoEffect(o.Filter, topic.Stream, s)
		hides := func(earlier Out) bool { return topic.Covers(earlier.Filter, o.Filter) }
		if why == "" && slices.ContainsFunc(p.Out[:i], hides) {
			why = shadowed
		}
		warn("out", o.Filter, why)
	}

	// Only the remote broker knows what its reserved topics mean. A higher QoS changes how
	// it delivers.
	for i, in := range p.In {
		hides := func(earlier In) bool { return earlier.QoSOf(1) >= in.QoSOf(1) && topic.Covers(earlier.From, in.From) }
		if p.MQTT != nil && in.From[0] != '$' && slices.ContainsFunc(p.In[:i], hides) {
			warn("in", in.From, shadowed)
		}
	}
	return warnings
}

// LogWarnings writes the bridge's Warnings to a log.
func (p *Plan) LogWarnings(s topic.Settings, log *zap.Logger) {
	for _, warning := range p.Warnings(s) {
		log.Warn("bridge has a rule without effect", zap.String("bridge", p.Name), zap.String("error", warning))
	}
}
