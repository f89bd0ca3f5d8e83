package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// UpgradeConfig says what an upgrade may do. Its Dial comes from Release.SSH.
type UpgradeConfig struct {
	Config

	// SaveBackup verifies and keeps a backup, and returns the name of its file.
	SaveBackup func(backup io.Reader) (string, error)

	// DescribeLevel puts the machine level into words.
	DescribeLevel func(*node.LevelStatus) string
}

// upgrade is the operator's side of an upgrade. It plans here, and acts in upgrade_rollout.go. The host's
// side is in upgrade_host.go, and runs in the new program (bootstrap.go).
type upgrade struct {
	*run
	saveBackup    func(io.Reader) (string, error)
	describeLevel func(*node.LevelStatus) string

	found    map[*host]*upgradeReply // the answers to stepFit
	upgraded []*host                 // those that must stay well with the new program, the latest last
}

// Upgrade installs a release on the hosts of a site, one at a time. It changes nothing unless the release
// fits all of them, and stops at the first that does not return.
func Upgrade(ctx context.Context, cfg UpgradeConfig, site *setup.Deliveries) error {
	u := &upgrade{
		run:           &run{Config: cfg.Config, site: site},
		saveBackup:    cfg.SaveBackup,
		describeLevel: cfg.DescribeLevel,
		found:         map[*host]*upgradeReply{},
	}
	if err := u.choose(); err != nil {
		return err
	}
	defer u.hangUp()

	err := u.plan(ctx)
	if err == nil && !u.DryRun {
		err = u.backUp(ctx)
	}
	switch {
	case err != nil:
		u.Say("no host was changed")
		return err
	case u.DryRun:
		u.Say("this was a dry run; nothing was changed")
		return nil
	}

	err = u.rollOut(ctx)
	u.sumUp()
	if err != nil {
		return err
	}
	u.sayLevel(ctx)
	return nil
}

// upgrade has the host take one step of the upgrade.
func (h *host) upgrade(step string) (upgradeReply, error) {
	answer, err := h.conn.call(request{Op: opUpgrade, Upgrade: &upgradeRequest{Step: step}})
	return answer.Upgrade, err
}

func (u *upgrade) plan(ctx context.Context) error {
	for _, h := range u.hosts {
		u.found[h] = &upgradeReply{}
	}

	u.Say("sending the file to " + namesOf(u.hosts))
	err := u.each(u.hosts, u.DialAtOnce, func(h *host) error { return u.examine(ctx, h) })
	u.warnOnce()
	if err != nil {
		if fit := u.where(func(h *host) bool { return h.leftOut == nil }); len(fit) > 0 {
			u.Say("to go on with only the hosts that are in order, name them after the file: " + asArguments(fit))
		}
		return err
	}

	for _, h := range u.hosts {
		u.Say(h.Name + ": " + u.describePlan(h))
	}
	for _, h := range u.hosts {
		if h.action == restart && !u.AllowOutage {
			if err := u.checkQuorum(h, true); err != nil {
				return hintOnOutage(fmt.Errorf("%s: %w", h.Name, err))
			}
		}
	}
	return nil
}

func asArguments(hosts []*host) string { return strings.ReplaceAll(namesOf(hosts), ",", "") }

func hintOnOutage(err error) error {
	return hint.With(err, "add --allow-outage, or bring the other members back; "+
		"only four or more members go on while one restarts")
}

// examine finds out what a host needs, and whether the release fits it.
func (u *upgrade) examine(ctx context.Context, h *host) (err error) {
	defer func() { h.leftOut = err }()
	if err := cmp.Or(u.look(ctx, h), h.leftOut); err != nil {
		return err
	}

	// It would start as a node of its own.
	if !h.node.Running && !h.has(config.SettingsFile) && !h.has(config.AddressBookFile) {
		return hint.With(errors.New("it has no configuration yet"), "install the package there, and run foxmq deploy")
	}

	found, err := h.upgrade(stepFit)
	if err != nil {
		return err
	}
	*u.found[h] = found
	h.warnings = found.Warnings
	h.wasReady = h.node.Ready
	h.mustBeReady = true
	h.files.Restarted = found.Current && found.Interrupted // the plan counts on its return
	if !found.Current {
		h.action = restart
		h.followNode()
	}
	return nil
}

func (u *upgrade) describePlan(h *host) string {
	found := u.found[h]
	if found.Current {
		return "up to date"
	}

	what := "replace " + found.Program
	if found.IsPackage {
		what = "install the package"
	}
	if found.Runs == "" {
		return fmt.Sprintf("%s; %s with %s", what, h.action, found.Version)
	}
	return fmt.Sprintf("%s; from %s to %s", what, found.Runs, found.Version)
}

// sumUp says which hosts have the new program.
func (u *upgrade) sumUp() {
	hasIt := func(h *host) bool { return slices.Contains(u.upgraded, h) || h.action == nothing }
	if done := u.where(hasIt); len(done) > 0 {
		u.Say(fmt.Sprintf("with %s: %s", u.found[done[0]].Version, namesOf(done)))
	}
	for _, h := range u.where(hasIt) {
		if !h.node.Ready {
			u.Warn(h.Name + " has the new program, but is not known to be ready: " + h.node.Reason)
		}
	}
	if rest := u.where((*host).isDue); len(rest) > 0 {
		u.Say("not changed: " + namesOf(rest))
	}
	if members := u.where(func(h *host) bool { return h.Member && h.finished }); len(members) > 1 {
		u.Say("the clients have moved; foxmq rebalance on each member evens them out")
	}
}

// sayLevel waits a moment, until the node that it asks has heard of the others' new program.
func (u *upgrade) sayLevel(ctx context.Context) {
	names := membership.Hosts{}
	asked := u.hosts[0]
	for _, h := range u.members() {
		if len(h.node.Members) > 0 {
			names[h.node.Number] = h.Name
			asked = h
		}
	}

	var level node.LevelStatus
	u.poll(ctx, nil, min(patience/2, u.Timeout), func() bool {
		answer, _ := asked.upgrade(stepStatus) // without an answer, the level is 0
		level = answer.Level
		return !slices.ContainsFunc(level.WaitsFor, func(number int) bool { return names[number] != "" })
	})

	if level.Level == 0 {
		u.Warn(asked.Name + " does not tell the machine level; ask with foxmq level")
		return
	}
	u.Say(names.Annotate(u.describeLevel(&level)))
}
