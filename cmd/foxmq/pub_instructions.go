package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// instructionFlags are the flags of foxmq pub that say whether and when the cluster publishes a message.
type instructionFlags struct {
	conditions []string
	instructionSettings
}

type instructionSettings struct {
	First  bool          `flag:"first" help:"retain the message if nothing is retained on the topic; otherwise exit with code 5"`
	Once   string        `flag:"once" help:"ID that makes another message with it within two minutes a no-op"`
	Delay  time.Duration `flag:"delay" from:"0" to:"3650d" help:"have the cluster publish the message this much later"`
	At     string        `flag:"at" help:"have the cluster publish the message at this time, such as 2030-01-02T15:04:05Z"`
	Timer  string        `flag:"timer" help:"name of the delayed message, which replaces a waiting one of that name"`
	Cancel string        `flag:"cancel" help:"remove the waiting message of this name, and publish nothing"`
}

func (f *instructionFlags) bind(cmd *cobra.Command) {
	config.Bind(cmd.Flags(), &f.instructionSettings)
	cmd.Flags().StringArrayVar(&f.conditions, "if", nil,
		"publish only if the `condition` holds, or exit with code 5: absent [TOPIC], VERSION [TOPIC] or claim TOKEN NAME")
}

// apply adds the instructions to a packet, and reports whether there are any. It raises QoS 0 to 1, because the outcome comes with the
// acknowledgement.
func (f *instructionFlags) apply(cmd *cobra.Command, p *mqtt.Publish) (instructed bool, err error) {
	for _, name := range []string{"once", "at", "timer", "cancel"} {
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return false, usagef("--%s is empty", name)
		}
	}
	in := client.Instructions{If: f.conditions, Once: f.Once, Delay: f.Delay, Timer: f.Timer, Cancel: f.Cancel}
	if cmd.Flags().Changed("delay") {
		in.Delay = max(in.Delay, time.Nanosecond) // 0 would mean that there is no timer
	}
	if f.First && (in.Delay > 0 || f.At != "" || f.Cancel != "") {
		return false, usagef("--first cannot be used with a timer: nothing is retained until that fires, so all would win")
	}
	if f.First {
		in.If, p.Retain = append(in.If, "absent"), true
	}
	if f.At != "" {
		if in.At, err = time.Parse(time.RFC3339, f.At); err != nil {
			return false, usagef("--at %q: want a time such as 2030-01-02T15:04:05Z", f.At)
		}
	}
	if in.IsZero() {
		return false, nil
	}
	p.QoS = max(p.QoS, 1)
	if err := in.AddTo(p); err != nil {
		return false, &usageError{err}
	}
	return true, nil
}

// unmet returns the error for a condition that did not hold, or nil if err is of another kind.
func unmet(err error) error {
	refused, ok := errors.AsType[*client.RefusedError](err)
	if !ok || refused.Failed == "" {
		return nil
	}
	err = fmt.Errorf("not published: the condition %.200q does not hold", refused.Failed)
	if refused.Found.Index > 0 {
		err = fmt.Errorf("%w; version %s is retained", err, refused.Found)
	}
	return &exitError{err, exitUnmet}
}
