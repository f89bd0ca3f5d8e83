package clientcmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/cli"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/shell"
)

const replyLong = `Reply to requests from foxmq request or other MQTT 5 clients. The reply is TEXT, the output of
--command, or else the request's own payload.

The shell runs --command for one request at a time, with the request on standard input and its topic
in the variable MQTT_TOPIC. If several processes reply on the same $share/GROUP/FILTER, each request
goes to only one of them. A request from a queue ($queue/NAME) is acknowledged after its reply, and
rejected if the command fails.`

// replier holds the flags of foxmq reply.
type replier struct {
	connection cli.Connection
	printer    cli.Printer

	QoS     int    `flag:"qos" short:"q" default:"1" from:"0" to:"2" help:"quality of service"`
	Count   int    `flag:"count" short:"C" from:"1" to:"1000000000" help:"exit after this many requests (default never)"`
	Command string `flag:"command" help:"command whose output is the reply"`
}

// NewReply returns the command foxmq reply.
func NewReply() *cobra.Command {
	r := &replier{}
	cmd := &cobra.Command{Use: "reply FILTER [TEXT]", Short: "Reply to requests", Long: replyLong}
	config.Bind(cmd.Flags(), r)
	r.printer.Bind(cmd.Flags())
	return withConnection(cmd, &r.connection, r.run)
}

func (r *replier) run(ctx context.Context, cmd *cobra.Command, args []string) error {
	r.QoS = max(r.QoS, 0) // -q 0 is stored as config.Off
	config, err := dialConfig(cmd, &r.connection, r.QoS == 2)
	if err != nil {
		return err
	}
	switch {
	case len(args) == 0:
		return exit.Usagef("want foxmq reply FILTER, and TEXT or --command if you like")
	case len(args) > 2:
		return exit.Usagef("too many arguments: give one TEXT, in quotes if it has spaces")
	case len(args) == 2 && r.Command != "":
		return exit.Usagef("give either TEXT or --command")
	}

	if _, _, ok := topic.Parse(args[0]); !ok {
		return errFilter(args[0])
	}
	if err := r.printer.Ready(output.IsTerminal(cmd.OutOrStdout())); err != nil {
		return exit.AsUsage(err)
	}
	publisher := client.NewPublisher(config)
	err = r.serve(ctx, cmd, publisher, args)
	publisher.Close()
	return r.connection.Explain(err)
}

// serve replies to requests on the filter args[0].
func (r *replier) serve(ctx context.Context, cmd *cobra.Command, over *client.Publisher, args []string) error {
	filter := mqtt.Subscription{Filter: args[0], QoS: byte(r.QoS), RetainHandling: 2}
	if topic.IsQueue(filter.Filter) { // at QoS 0, jobs that were received but not yet answered would be lost
		filter.QoS = max(filter.QoS, 1)
	}
	requests, err := over.Subscribe(ctx, client.Feed{Filters: []mqtt.Subscription{filter}})
	if err != nil {
		return err
	}

	for count := 0; ctx.Err() == nil && (r.Count == 0 || count < r.Count); {
		m, err := requests.Next(ctx)
		if err != nil {
			return err
		}
		if _, err := cmd.OutOrStdout().Write(r.printer.Append(nil, cli.NewMessage(m, false))); err != nil {
			m.Skip()
			return err
		}

		reply, err := r.replyTo(ctx, cmd, &m.Publish, args[1:])
		if err != nil {
			output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("no reply: %v", err))
			m.Refuse()
			continue
		}
		if reply != nil {
			if _, err := over.SendAnyOrder(ctx, *reply); err != nil {
				return err
			}
			count++
		}
		m.Ack()
	}
	return nil
}

// replyTo returns the reply to a request, or nil if it gets none. The argument text has the
// command line's TEXT, if there is one.
func (r *replier) replyTo(
	ctx context.Context, cmd *cobra.Command, request *mqtt.Publish, text []string,
) (reply *mqtt.Publish, err error) {
	p, _ := mqtt.ParseForward(request.Forward)
	if p.ResponseTopic == "" {
		return nil, nil // the sender expects no reply
	}
	if !client.IsForReplies(p.ResponseTopic) {
		const why = "the topic is reserved, and the requester would use this user's rights there"
		output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("no reply to %q: %s", p.ResponseTopic, why))
		return nil, nil
	}

	properties := mqtt.Forwarded{CorrelationData: p.CorrelationData}
	reply = &mqtt.Publish{
		Topic:   p.ResponseTopic,
		Payload: request.Payload,
		QoS:     byte(r.QoS),
		Forward: properties.Append(r.connection.Properties.Of("publish")),
	}
	if len(text) > 0 {
		reply.Payload = []byte(text[0])
	} else if r.Command != "" {
		reply.Payload, err = r.output(ctx, cmd, request)
	}
	return reply, err
}

// output runs --command for a request, and returns what it prints.
func (r *replier) output(ctx context.Context, cmd *cobra.Command, request *mqtt.Publish) ([]byte, error) {
	command, err := shell.Command(ctx, r.Command, "MQTT_TOPIC", request.Topic)
	if err != nil {
		return nil, err
	}

	command.Stdin, command.Stderr = bytes.NewReader(request.Payload), cmd.ErrOrStderr()
	return command.Output()
}

const requestLong = `Publish a request and print the reply.

Any subscriber may reply: foxmq reply, or an MQTT 5 client that publishes to the response topic with
the request's correlation data.`

// request holds the flags of foxmq request.
type request struct {
	connection cli.Connection
	printer    cli.Printer

	QoS     int           `flag:"qos" short:"q" default:"1" from:"0" to:"2" help:"quality of service"`
	Count   int           `flag:"count" short:"C" default:"1" from:"1" to:"1000000000" help:"number of replies to wait for"`
	Timeout time.Duration `flag:"timeout" short:"W" default:"10s" from:"1ms" to:"3650d" help:"how long to wait before exiting with code 27"`
	Reply   string        `flag:"response-topic" short:"e" help:"topic of the replies (default a random one below foxmq/reply)"`
}

// NewRequest returns the command foxmq request.
func NewRequest() *cobra.Command {
	r := &request{}
	cmd := &cobra.Command{
		Use:   "request TOPIC MESSAGE",
		Short: "Publish a request and print the reply",
		Long:  requestLong,
	}
	config.Bind(cmd.Flags(), r)
	r.printer.Bind(cmd.Flags())
	return withConnection(cmd, &r.connection, r.run)
}

func (r *request) run(ctx context.Context, cmd *cobra.Command, args []string) error {
	r.QoS = max(r.QoS, 0) // -q 0 is stored as config.Off
	config, err := dialConfig(cmd, &r.connection, r.QoS == 2)
	if err != nil {
		return err
	}
	if len(args) != 2 {
		return exit.Usagef("want %s", cmd.UseLine())
	}
	if err := checkTopic(args[0]); err != nil {
		return err
	}
	if err := r.printer.Ready(output.IsTerminal(cmd.OutOrStdout())); err != nil {
		return exit.AsUsage(err)
	}
	ctx, cancel := withTimeout(ctx, r.Timeout, "no reply within")
	defer cancel()
	publisher := client.NewPublisher(config)
	err = r.ask(ctx, cmd, publisher, args[0], []byte(args[1]))
	publisher.Close()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return r.connection.Explain(err)
}

// ask publishes the request and prints replies to it.
func (r *request) ask(
	ctx context.Context, cmd *cobra.Command, to *client.Publisher, topic string, message []byte,
) error {
	key := rand.Text()
	r.Reply = cmp.Or(r.Reply, "foxmq/reply/"+key)
	replies, err := to.Subscribe(ctx, client.Feed{Filters: []mqtt.Subscription{{Filter: r.Reply, QoS: byte(r.QoS)}}})
	if err != nil {
		return err
	}
	properties := mqtt.Forwarded{ResponseTopic: r.Reply, CorrelationData: []byte(key)}
	packet := mqtt.Publish{
		Topic:   topic,
		Payload: message,
		QoS:     byte(r.QoS),
		Forward: properties.Append(r.connection.Properties.Of("publish")),
	}
	if _, err := to.Send(ctx, packet); err != nil {
		return err
	}
	for count := 0; count < r.Count; {
		reply, err := replies.Next(ctx)
		if err != nil {
			return err
		}
		if p, _ := mqtt.ParseForward(reply.Forward); string(p.CorrelationData) != key {
			continue
		}
		if _, err := cmd.OutOrStdout().Write(r.printer.Append(nil, cli.NewMessage(reply, false))); err != nil {
			return err
		}
		count++
	}
	return nil
}
