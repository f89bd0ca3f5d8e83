package spec

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/kafka"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// Names in the configuration directory.
const (
	File       = "bridges.toml"
	SecretsDir = "secrets"
)

// Defaults and bounds.
const (
	defaultEventsTo = "foxmq-events"

	// Longest `from`; its stored offset's name adds a partition or database number.
	maxFrom = command.MaxBridgeSource - 64

	defaultBatch    = 1000
	kafkaBatch      = 10_000 // larger, because each Kafka transaction costs several round trips
	maxBatch        = 20_000
	defaultRetryMin = 100 * time.Millisecond
	defaultRetryMax = 10 * time.Second
	defaultLimit    = 1 << 30
)

type document[T any] struct {
	Bridges []T `toml:"bridge"`
}

// Parse returns the bridges of a file, sorted by name. Errors name the file and the line.
func Parse(file string, data []byte) ([]*Plan, error) { return ParseAfter(nil, file, data) }

// ParseAfter is like Parse for a file that follows the earlier bridges. The result includes them.
func ParseAfter(earlier []*Plan, file string, data []byte) ([]*Plan, error) {
	var typed document[Table]
	var plain document[map[string]any]
	if err := cmp.Or(tomlfile.Decode(file, data, &typed), tomlfile.Decode(file, data, &plain)); err != nil {
		return nil, withRemedy(err)
	}
	if count := len(earlier) + len(typed.Bridges); count > command.MaxBridges {
		return nil, &tomlfile.Error{
			File: file,
			Err:  fmt.Errorf("%d bridges: want at most %d", count, command.MaxBridges),
		}
	}
	plans := slices.Clone(earlier)
	for i := range typed.Bridges {
		p := &Plan{Table: typed.Bridges[i]}
		if err := p.complete(plain.Bridges[i], plans); err != nil {
			return nil, &tomlfile.Error{
				File: file,
				Line: lineOf(data, i, err),
				Err:  fmt.Errorf("bridge %.70q: %w", p.Name, err),
			}
		}
		plans = append(plans, p)
	}
	slices.SortFunc(plans, func(a, b *Plan) int { return strings.Compare(a.Name, b.Name) })
	return plans, nil
}

// Of parses a bridge from the replicated state. That can fail, because a newer release or a faulty
// member may have written it.
func Of(spec *command.BridgeSpec) (*Plan, error) {
	plans, err := Parse("the stored configuration", []byte(spec.Config))
	if err != nil {
		return nil, err
	}
	if len(plans) != 1 || plans[0].Name != spec.Name || plans[0].Spec.Sends != spec.Sends {
		return nil, errors.New("the stored configuration is that of another bridge")
	}
	return plans[0], nil
}

// lineOf returns the line number of the key that err's text begins with. If the file lacks the key,
// it returns that of the enclosing table.
func lineOf(data []byte, bridge int, err error) int {
	key, _, _ := strings.Cut(err.Error(), ":")
	lines, path := tomlfile.Lines(data), fmt.Sprintf("bridge[%d].%s", bridge, key)
	for lines[path] == 0 && strings.Contains(path, ".") {
		path, _, _ = strings.CutLast(path, ".")
	}
	return lines[path]
}

// complete validates p.Table, checks it for conflicts with the bridges earlier in the file, and
// sets p's other fields.
func (p *Plan) complete(written map[string]any, before []*Plan) error {
	if slices.ContainsFunc(before, func(other *Plan) bool { return other.Name == p.Name }) {
		return errors.New("name: another bridge has it")
	}
	for _, step := range []func() error{p.checkKeys, p.checkConnector, p.checkEvents, p.checkOut, p.checkIn} {
		if err := step(); err != nil {
			return err
		}
	}

	for _, other := range before {
		if id := common(p.Traits.Exclusive, other.Traits.Exclusive); id != "" {
			id, _, _ = strings.Cut(id, "?") // a URL's query may have a secret
			return fmt.Errorf("%s.%s is also that of another bridge; give each its own", p.Kind, id)
		}
	}

	p.respellSizes(written)

	// The stored text has no comments and sorted keys, so that only a real change restarts
	// the bridge.
	text, err := toml.Marshal(document[map[string]any]{[]map[string]any{written}})
	if err != nil {
		return err
	}
	if len(text) > command.MaxBridgeConfig {
		return fmt.Errorf("its settings take %d bytes; want at most %d", len(text), command.MaxBridgeConfig)
	}

	p.Spec.Name = p.Name
	p.Spec.Config = string(text)
	p.Spec.Sends = len(p.Out)+len(p.Events) > 0
	return p.checkLoops(before)
}

// portableSize matches the sizes that every release reads.
var portableSize = regexp.MustCompile(`^(\d+|\d{1,9} *[KMG]iB)$`)

// respellSizes writes the sizes so that a node with an earlier release can own the bridge too.
func (p *Plan) respellSizes(written map[string]any) {
	limit, given := written["limit"]
	if given && !portableSize.MatchString(fmt.Sprint(limit)) {
		written["limit"] = config.FormatSize(p.Limit.Bytes())
	}

	settings, _ := written["kafka"].(map[string]any)
	if settings["max-message-bytes"] != nil {
		settings["max-message-bytes"] = int64(p.Kafka.MaxMessageBytes)
	}
}

func (p *Plan) checkKeys() error {
	if p.Kafka != nil && p.BatchSize == nil {
		p.BatchSize = new(kafkaBatch)
	}
	p.Key, p.AtLimit = cmp.Or(p.Key, ByTopic), cmp.Or(p.AtLimit, DropOldest)
	p.BatchSize, p.Limit = cmp.Or(p.BatchSize, new(defaultBatch)), cmp.Or(p.Limit, Size{defaultLimit})
	p.RetryMax = cmp.Or(p.RetryMax, Delay{max(defaultRetryMax, p.RetryMin.Duration())})
	p.RetryMin = cmp.Or(p.RetryMin, Delay{min(defaultRetryMin, p.RetryMax.Duration())})
	return cmp.Or(
		connector.Want(command.ValidBridgeName(p.Name),
			"name: want up to %d lower-case letters, digits, - and _, beginning with a letter or digit",
			command.MaxBridgeName),
		connector.Want(p.Key == ByTopic || p.Key == ByClient, "key: want %q or %q", ByTopic, ByClient),
		connector.Want(p.AtLimit == DropOldest || p.AtLimit == Refuse, "at-limit: want %q or %q", DropOldest, Refuse),
		connector.Want(*p.BatchSize >= 1 && *p.BatchSize <= maxBatch, "batch-size: want a number from 1 to %d",
			maxBatch),
		connector.Want(p.RetryMin.Duration() <= p.RetryMax.Duration(), "retry-min: want at most retry-max"),
		connector.Want(len(p.Out)+len(p.In)+len(p.Events) > 0,
			"it has nothing to do; add [[bridge.out]] or [[bridge.in]]"),
		connector.Want(max(len(p.Out), len(p.In)) <= command.MaxBridgeFilters,
			"it has more than %d rules in one direction", command.MaxBridgeFilters),
	)
}

func (p *Plan) checkConnector() (err error) {
	given := 0
	take := func(kind string, settings connector.Settings, present bool) {
		if present {
			p.Kind = kind
			p.Connector = settings
			given++
		}
	}
	take("kafka", p.Kafka, p.Kafka != nil)
	take("webhook", p.Webhook, p.Webhook != nil)
	take("mqtt", p.MQTT, p.MQTT != nil)
	take("redis", p.Redis, p.Redis != nil)
	take("sql", p.SQL, p.SQL != nil)
	if given != 1 {
		return errors.New(
			"want exactly one of [bridge.kafka], [bridge.webhook], [bridge.mqtt], [bridge.redis] and [bridge.sql]",
		)
	}

	p.Traits, err = p.Connector.Check(p.bridge())
	if err != nil {
		return fmt.Errorf("%s.%w", p.Kind, err)
	}
	return nil
}

func (p *Plan) checkEvents() error {
	unknown := func(e string) bool { return e != connector.Connected && e != connector.Disconnected }
	switch {
	case slices.ContainsFunc(p.Events, unknown):
		return fmt.Errorf("events: want %q or %q", connector.Connected, connector.Disconnected)
	case len(p.Events) > 0 && !p.Traits.Events:
		return errors.New("events: this kind of bridge takes no client events")
	case p.EventsTo != "" && p.Kafka == nil && p.Redis == nil:
		return errors.New("events-to: only for Kafka and Redis")
	}

	p.EventsTo = cmp.Or(p.EventsTo, defaultEventsTo)
	if err := kafka.CheckTopic(p.EventsTo); err != nil && p.Kafka != nil {
		return fmt.Errorf("events-to: %w", err)
	}
	return nil
}

func (p *Plan) checkOut() error {
	for i := range p.Out {
		o := &p.Out[i]
		if err := cmp.Or(o.checkFilter(), p.fixTarget(o), o.check(o.Filter, "client"), p.checkTarget(o)); err != nil {
			return fmt.Errorf("out[%d].%w", i, err)
		}
		p.filters.Subscribe(o.Filter, i, struct{}{})
		p.Spec.Filters = append(p.Spec.Filters, o.Filter)
	}
	return nil
}

func (o *Out) checkFilter() error {
	group, _, ok := topic.Parse(o.Filter)
	switch {
	case len(o.Filter) > command.MaxBridgeFilter:
		return fmt.Errorf("filter: it has %d bytes; want at most %d", len(o.Filter), command.MaxBridgeFilter)
	case !ok:
		return fmt.Errorf(`filter: %.60q is not a topic filter; want one such as "sensors/#"`, o.Filter)
	case group != "":
		return errors.New("filter: a bridge's filter is not shared; leave out $share/GROUP/")
	case strings.HasPrefix(o.Filter, "$SYS/") || topic.IsDirect(o.Filter) || topic.IsQueue(o.Filter):
		return errors.New("filter: topics below $SYS/, $queue/ and $to/ cannot be bridged")
	}
	return nil
}

// fixTarget makes an SQL bridge's table the target of a rule. Records with one target keep their order.
func (p *Plan) fixTarget(o *Out) error {
	if p.SQL == nil {
		return nil
	}
	if o.To != "" {
		return errors.New("to: a row keeps its topic, and [bridge.sql] names the table; remove it")
	}

	o.To = p.SQL.MessageTable()
	return nil
}

// checkTarget refuses a rule whose `to` yields only names that are invalid in the remote system.
func (p *Plan) checkTarget(o *Out) error {
	switch sample := o.template.sample(o.Filter); {
	case p.Kafka != nil && o.To == "":
		return errors.New("to: it is missing; want the name of a Kafka topic")
	case p.Kafka != nil && kafka.CheckTopic(sample) != nil:
		return errors.New(
			"to: want the name of a Kafka topic: letters, digits, '.', '_' and '-', and no / from {topic}",
		)
	case p.MQTT != nil && !topic.ValidName(sample):
		return errors.New("to: want a topic without wildcards; {#} stands for what # has matched")
	}
	return nil
}

func (p *Plan) checkIn() error {
	for i := range p.In {
		in := &p.In[i]
		switch {
		case in.From == "":
			return fmt.Errorf("in[%d].from: it is missing; want the topic, filter, stream or channel to receive", i)
		case len(in.From) > maxFrom:
			return fmt.Errorf("in[%d].from: it has %d bytes; want at most %d", i, len(in.From), maxFrom)
		case slices.ContainsFunc(p.In[:i], func(earlier In) bool { return earlier.From == in.From }):
			return fmt.Errorf("in[%d].from: an earlier rule has it, and only the first applies", i)
		}

		if err := in.check(in.filter(), "name", "key"); err != nil {
			return fmt.Errorf("in[%d].%w", i, err)
		}

		sample := in.template.sample(cmp.Or(in.filter(), in.From))
		switch {
		case !topic.ValidName(sample):
			return fmt.Errorf("in[%d].to: want a topic without wildcards; {#} stands for what # has matched", i)
		case sample[0] == '$':
			return fmt.Errorf("in[%d].to: want a topic that does not begin with $", i)
		}
	}
	return nil
}

// filter returns From without the prefix of a shared subscription.
func (in *In) filter() string {
	_, filter, _ := topic.Parse(in.From)
	return filter
}

func (m *Mapping) check(filter string, fields ...string) (err error) {
	switch {
	case m.QoS != nil && (*m.QoS < 0 || *m.QoS > 2):
		return errors.New("qos: want 0, 1 or 2")
	case m.MaxQoS != nil && (*m.MaxQoS < 0 || *m.MaxQoS > 2):
		return errors.New("max-qos: want 0, 1 or 2")
	case m.MaxQoS != nil && m.QoS != nil:
		return errors.New("max-qos: the rule also has qos; remove one of them")
	case m.Retain != nil && *m.Retain:
		return errors.New("retain: want false, which clears the flag; without the key a message keeps its own")
	}

	m.template, err = parseTemplate(cmp.Or(m.To, "{topic}"), filter, fields)
	if err != nil {
		return fmt.Errorf("to: %w", err)
	}
	return nil
}

// remedies add advice to the TOML decoder's errors for common mistakes.
var remedies = []struct{ mistake, remedy string }{
	{
		`\.(password|secret|secret-headers.*)" cannot`,
		`a secret must not be written in this file: write { file = "NAME" } or { variable = "BRIDGE_NAME" }`,
	},
	{`\.(brokers|events|urls)" cannot`, `write a list: ["…"]`},
	{`\.mqtt\.url" cannot`, `write one URL in quotes, or several as urls = ["…", "…"]`},
	{`\.(will|birth)" cannot`, `write { topic = "…", payload = "…", qos = 1, retain = true }`},
	{`key "[^"]*\bmax-age"$`, "it belongs into an out rule"},
	{`key "bridge\.(postgres|postgresql|mysql|mariadb)\b`, "write [bridge.sql], and name the database's kind in type"},
	{`\.version" cannot`, `write "5" or "3.1.1", with the quotes`},
	{`\.out" cannot`, `write rules such as [{ filter = "sensors/#" }]`},
	{`\.in" cannot`, `write rules such as [{ from = "commands" }]`},
	{
		`key "bridge\.\w+\.(key|events|events-to|batch-size|retry-m..|limit|at-limit|out|in)"$`,
		"move it up, directly below [[bridge]]",
	},
}

// withRemedy adds a remedy to an error of the decoder, if there is one.
func withRemedy(err error) error {
	for _, r := range remedies {
		if regexp.MustCompile(r.mistake).MatchString(err.Error()) {
			return fmt.Errorf("%w; %s", err, r.remedy)
		}
	}
	return err
}
