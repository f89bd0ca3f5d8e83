package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/cli"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

const replyLong = `Reply to requests, as foxmq request and other MQTT 5 clients make them: with a text, with the output of a command, or else
with the request itself.

The command is run by the shell for one request after the other. It reads the request from standard input, and its topic from
the variable MQTT_TOPIC. Of several processes with one $share/GROUP/FILTER, one gets each request.

    foxmq reply swarm/time --command date`

// replier is what the command line asks for.
type replier struct {
	connection cli.Connection
	printer    cli.Printer
	replierSettings
}

type replierSettings struct {
	QoS     int    `flag:"qos" short:"q" default:"1" from:"0" to:"2" help:"quality of service"`
	Count   int    `flag:"count" short:"C" from:"1" to:"1000000000" help:"end after so many requests (default never)"`
	Command string `flag:"command" help:"command whose output is the reply"`
}

func newReply() *cobra.Command {
	r := &replier{}
	cmd := &cobra.Command{
		Use:   "reply FILTER [TEXT]",
		Short: "Reply to requests",
		Long:  replyLong,
	}
	config.Bind(cmd.Flags(), &r.replierSettings)
	r.printer.Bind(cmd.Flags())
	return withConnection(cmd, &r.connection, r.run)
}

func (r *replier) run(ctx context.Context, cmd *cobra.Command, args []string) error {
	if err := config.Resolve(&r.replierSettings); err != nil { // -q 0 is not the default
		return err
	}
	link, err := link(cmd, &r.connection, r.QoS == 2)
	if err != nil {
		return err
	}
	if len(args) < 1 || len(args) > 2 || len(args) == 2 && r.Command != "" {
		return usagef("want foxmq reply FILTER, and TEXT or --command if you like")
	}
	if _, _, ok := topic.Parse(args[0]); !ok {
		return errFilter(args[0])
	}
	if err := r.printer.Ready(terminal(cmd.OutOrStdout())); err != nil {
		return &usageError{err}
	}
	publisher := client.NewPublisher(link)
	err = r.serve(ctx, cmd, publisher, args)
	publisher.Close()
	return r.connection.Explain(err)
}

// serve replies to requests on the filter that args begin with.
func (r *replier) serve(ctx context.Context, cmd *cobra.Command, over *client.Publisher, args []string) error {
	requests, err := over.Subscribe(ctx, client.Feed{Filters: []mqtt.Subscription{{Filter: args[0], QoS: byte(r.QoS), RetainHandling: 2}}})
	if err != nil {
		return err
	}
	for count := 0; r.Count == 0 || count < r.Count; {
		m, err := requests.Next(ctx)
		if err != nil {
			return err
		}
		if _, err := cmd.OutOrStdout().Write(r.printer.Append(nil, cli.NewMessage(&m.Publish, false))); err != nil {
			return err
		}
		p, _ := mqtt.ParseForward(m.Forward)
		if p.ResponseTopic == "" {
			continue // nobody waits
		}
		reply := m.Payload
		if len(args) == 2 {
			reply = []byte(args[1])
		} else if r.Command != "" {
			if reply, err = r.output(ctx, cmd, &m.Publish); err != nil {
				warn(cmd.ErrOrStderr(), fmt.Sprintf("no reply: %v", err))
				continue
			}
		}
		properties := mqtt.Forwarded{CorrelationData: p.CorrelationData}
		if _, err := over.Send(ctx, mqtt.Publish{
			Topic: p.ResponseTopic, Payload: reply, QoS: byte(r.QoS), Forward: properties.Append(r.connection.Properties.Of("publish")),
		}); err != nil {
			return err
		}
		count++
	}
	return nil
}

// output runs the command for a request.
func (r *replier) output(ctx context.Context, cmd *cobra.Command, request *mqtt.Publish) ([]byte, error) {
	shell := []string{"sh", "-c"}
	if runtime.GOOS == "windows" {
		shell = []string{"cmd", "/C"}
	}
	command := exec.CommandContext(ctx, shell[0], shell[1], r.Command)
	command.Env = append(os.Environ(), "MQTT_TOPIC="+request.Topic)
	command.Stdin, command.Stderr = bytes.NewReader(request.Payload), cmd.ErrOrStderr()
	return command.Output()
}
