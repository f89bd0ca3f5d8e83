package main

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/cli"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt"
)

const requestLong = `Publish a request and print the reply.

Whoever has subscribed to the topic may reply: foxmq reply, or any MQTT 5 client, on the response topic that comes with the
request and with its correlation data.

    foxmq request swarm/time now`

// request is what the command line asks for.
type request struct {
	connection cli.Connection
	printer    cli.Printer
	requestSettings
}

type requestSettings struct {
	QoS     int           `flag:"qos" short:"q" default:"1" from:"0" to:"2" help:"quality of service"`
	Count   int           `flag:"count" short:"C" default:"1" from:"1" to:"1000000000" help:"number of replies to wait for"`
	Timeout time.Duration `flag:"timeout" short:"W" default:"10s" from:"1ms" to:"3650d" help:"how long to wait, and then end with exit code 27"`
	Reply   string        `flag:"response-topic" short:"e" help:"topic of the replies (default a random one below foxmq/reply)"`
}

func newRequest() *cobra.Command {
	r := &request{}
	cmd := &cobra.Command{
		Use:   "request TOPIC MESSAGE",
		Short: "Publish a request and print the reply",
		Long:  requestLong,
	}
	config.Bind(cmd.Flags(), &r.requestSettings)
	r.printer.Bind(cmd.Flags())
	return withConnection(cmd, &r.connection, r.run)
}

func (r *request) run(ctx context.Context, cmd *cobra.Command, args []string) error {
	if err := config.Resolve(&r.requestSettings); err != nil { // -q 0 is not the default
		return err
	}
	link, err := link(cmd, &r.connection, r.QoS == 2)
	if err != nil {
		return err
	}
	if len(args) != 2 {
		return usagef("want %s", cmd.UseLine())
	}
	if err := checkTopic(args[0]); err != nil {
		return err
	}
	if err := r.printer.Ready(terminal(cmd.OutOrStdout())); err != nil {
		return &usageError{err}
	}
	ctx, cancel := within(ctx, r.Timeout, "no reply within")
	defer cancel()
	publisher := client.NewPublisher(link)
	err = r.ask(ctx, cmd, publisher, args[0], []byte(args[1]))
	publisher.Close()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return r.connection.Explain(err)
}

// ask publishes the request and prints replies to it.
func (r *request) ask(ctx context.Context, cmd *cobra.Command, to *client.Publisher, topic string, message []byte) error {
	key := rand.Text()
	if r.Reply == "" {
		r.Reply = "foxmq/reply/" + key
	}
	replies, err := to.Subscribe(ctx, client.Feed{Filters: []mqtt.Subscription{{Filter: r.Reply, QoS: byte(r.QoS)}}})
	if err != nil {
		return err
	}
	properties := mqtt.Forwarded{ResponseTopic: r.Reply, CorrelationData: []byte(key)}
	packet := mqtt.Publish{Topic: topic, Payload: message, QoS: byte(r.QoS), Forward: properties.Append(r.connection.Properties.Of("publish"))}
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
		if _, err := cmd.OutOrStdout().Write(r.printer.Append(nil, cli.NewMessage(&reply.Publish, false))); err != nil {
			return err
		}
		count++
	}
	return nil
}
