package clientcmd

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/cli"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

const subLong = `Subscribe to topics and print their messages. If several servers are given, the command fails over
between them.

The options are those of mosquitto_sub, so -h is the host. --from needs a node that runs with
--keep-stream.

User name, password and servers may also be in FOXMQ_USERNAME, FOXMQ_PASSWORD and FOXMQ_SERVER.`

const senderHelp = "print the user and the client id of each message's publisher"

// subscription holds the flags of foxmq sub.
type subscription struct {
	connection  cli.Connection
	printer     cli.Printer
	topics      []string
	exclude     []string
	unsubscribe []string
	rate        bool
	from        string

	QoS          int           `flag:"qos" short:"q" from:"0" to:"2" help:"highest QoS at which to receive messages"`
	Count        int           `flag:"count" short:"C" from:"1" to:"1000000000" help:"exit after this many messages (default never)"`
	Timeout      time.Duration `flag:"timeout" short:"W" from:"0" to:"3650d" help:"exit with code 27 after this time; 0: never"`
	NoRetained   bool          `flag:"no-retained" short:"R" help:"do not print messages that were retained before the subscription"`
	RetainedOnly bool          `flag:"retained-only" help:"print only retained messages, and exit at the first new message"`
	AsPublished  bool          `flag:"retain-as-published" help:"keep the retain flag of new messages as their publisher set it"`
	Exit         bool          `flag:"exit-after-subscribe" short:"E" help:"exit as soon as the server has granted the subscription"`
}

// NewSub returns the command foxmq sub.
func NewSub() *cobra.Command {
	s := &subscription{}
	cmd := &cobra.Command{Use: "sub FILTER...", Short: "Print the messages of topics", Long: subLong}
	flags := cmd.Flags()
	flags.StringArrayVarP(&s.topics, "topic", "t", nil,
		"topic `filter` to subscribe to; an alternative to the arguments")
	flags.StringArrayVarP(&s.exclude, "filter-out", "T", nil, "`filter` for topics whose messages are not printed")
	flags.StringArrayVarP(&s.unsubscribe, "unsubscribe", "U", nil, "`filter` to unsubscribe from")
	config.Bind(flags, s)
	s.printer.Bind(flags)
	flags.BoolVar(&s.printer.Order, "order", false, "print each message's position and time in the cluster's order")
	flags.BoolVar(&s.printer.Sender, "sender", false, senderHelp)
	flags.StringVar(&s.from, "from", "",
		"start at this `position` in the history: an index, a time, an age such as 15m, or 0 for the oldest message")
	flags.BoolVar(&s.rate, "rate", false, "print the receiving rate instead of the messages")
	return withConnection(cmd, &s.connection, s.run)
}

func (s *subscription) run(ctx context.Context, cmd *cobra.Command, args []string) error {
	s.connection.ResumeIfSeveral = s.QoS > 0 && s.from == ""
	config, err := dialConfig(cmd, &s.connection, false)
	if err != nil {
		return err
	}
	feed, err := s.feed(args)
	if err != nil {
		return err
	}
	config.Options.Agreement, feed.Senders = s.printer.Sender, s.printer.Sender
	config.Options.OnWarning = func(reason string) { output.Warn(cmd.ErrOrStderr(), output.EscapeControls(reason)) }
	if cmd.Flags().Changed("from") {
		feed.From, err = parseFrom(s.from, time.Now())
		if err != nil {
			return err
		}
	}
	if err := s.printer.Ready(output.IsTerminal(cmd.OutOrStdout())); err != nil {
		return exit.AsUsage(err)
	}
	ctx, cancel := withTimeout(ctx, s.Timeout, "timed out after")
	defer cancel()
	subscriber := client.NewSubscriber(config, feed)
	defer subscriber.Close()
	if s.rate {
		return showRates(cmd.ErrOrStderr(), func(r *rates) error { return s.receive(ctx, cmd, subscriber, r) })
	}
	return s.receive(ctx, cmd, subscriber, nil)
}

// feed returns the subscription that the flags and arguments describe.
func (s *subscription) feed(args []string) (client.Feed, error) {
	feed := client.Feed{
		Positions:   s.printer.Order,
		Properties:  s.connection.Properties.Of("subscribe"),
		Unsubscribe: s.unsubscribe,
		Fresh:       s.connection.Fresh(),
	}
	all := slices.Concat(s.topics, args)
	if s.connection.Topic != "" {
		all = append(all, s.connection.Topic)
	}
	if len(all)+len(s.unsubscribe) == 0 {
		return feed, exit.Usagef("no topic: want a filter such as 'swarm/#'")
	}
	for _, filter := range slices.Concat(all, s.unsubscribe, s.exclude) {
		if _, _, ok := topic.Parse(filter); !ok {
			return feed, errFilter(filter)
		}
	}
	for _, filter := range all {
		one := mqtt.Subscription{Filter: filter, QoS: byte(s.QoS), RetainAsPublished: s.AsPublished}
		if topic.IsQueue(filter) { // at QoS 0, queue messages that were received but not yet printed would be lost
			one.QoS = max(one.QoS, 1)
		}
		if s.NoRetained {
			one.RetainHandling = 2
		}
		feed.Filters = append(feed.Filters, one)
	}
	return feed, nil
}

// flushAt is the number of buffered bytes at which output is written, even if more messages
// are waiting.
const flushAt = 64 << 10

// printBuffer buffers printed messages. It acknowledges them only after they are written.
type printBuffer struct {
	to      io.Writer
	text    []byte
	pending []*client.Received
}

func (o *printBuffer) flush() error {
	if written, err := o.to.Write(o.text); err != nil {
		if written == 0 { // the reader had gone before it saw these messages
			for _, m := range o.pending {
				m.Skip()
			}
		}
		return err
	}
	for _, m := range o.pending {
		m.Ack()
	}
	o.text, o.pending = o.text[:0], o.pending[:0]
	return nil
}

// receive prints messages until a flag such as --count ends the command. If r is not nil, it counts
// them in r instead of printing them.
func (s *subscription) receive(ctx context.Context, cmd *cobra.Command, from *client.Subscriber, r *rates) (err error) {
	out := &printBuffer{to: cmd.OutOrStdout()}
	if s.Exit {
		select {
		case <-from.Ready():
			return nil
		case <-from.Done():
			return s.connection.Explain(from.Err())
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	for count := 0; s.Count == 0 || count < s.Count; {
		if len(out.text) > flushAt || len(out.pending) > 256 {
			if err := out.flush(); err != nil {
				return err
			}
		}

		m := from.TryNext()
		if m == nil {
			if err := out.flush(); err != nil {
				return err
			}
			m, err = from.Next(ctx)
			if ctx.Err() != nil {
				if m != nil {
					m.Skip()
				}
				return context.Cause(ctx)
			} else if err != nil {
				return s.connection.Explain(err)
			}
		}

		if m.Gap {
			output.Warn(cmd.ErrOrStderr(), "messages may be missing from here on: the connection was lost")
		}
		if s.RetainedOnly && !m.Retain {
			m.Skip()
			break
		}
		out.pending = append(out.pending, m)
		switch {
		case s.NoRetained && m.Retain || s.excluded(m.Topic):
			continue
		case r != nil:
			r.add(len(m.Payload))
		default:
			out.text = s.printer.Append(out.text, cli.NewMessage(m, s.printer.Order))
		}
		count++
	}
	return out.flush()
}

func (s *subscription) excluded(name string) bool {
	return slices.ContainsFunc(s.exclude, func(filter string) bool { return topic.Match(filter, name) })
}

// parseFrom converts the value of --from to the value of the MQTT user property foxmq-from. A time
// without a zone is local time.
func parseFrom(text string, now time.Time) (string, error) {
	if _, ok := history.ParseMessageID(text); ok {
		return text, nil
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
			return at.UTC().Format(time.RFC3339Nano), nil
		}
	}
	ago, err := config.ParseTime(strings.TrimPrefix(text, "-"), 0, 36500*24*time.Hour)
	if err == nil && strings.ContainsAny(text, "smhd") {
		return now.Add(-ago).UTC().Format(time.RFC3339Nano), nil
	}
	return "", exit.Usagef(
		"--from: want an index such as 1234, a time such as 2026-01-02T15:04:05Z, a time ago such as 15m, or 0 for the oldest",
	)
}
