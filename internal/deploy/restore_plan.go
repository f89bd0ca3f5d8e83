package deploy

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// survey needs all members, since one that is left out might bring its newer data back.
func (r *restore) survey(ctx context.Context) (err error) {
	if r.site, err = r.restoration.Plan(ctx, setup.Renewal{}); err != nil {
		return err
	}
	if err := r.choose(); err != nil {
		return err
	}

	var invitations []string
	for _, d := range r.site.Hosts {
		if token := tokenOf(d); token != nil {
			invitations = append(invitations, token.Invitation().String())
		}
	}

	r.Say("asking " + namesOf(r.hosts))
	var mu sync.Mutex
	r.surveys = map[*host]survey{}
	return r.each(r.hosts, r.DialAtOnce, func(h *host) error {
		if err := r.look(ctx, h); err != nil {
			h.leftOut = err
		}
		if h.leftOut == nil {
			answer, err := h.step(restoreRequest{Step: stepSurvey, Invitations: invitations})
			h.leftOut = err
			mu.Lock()
			defer mu.Unlock()
			r.surveys[h] = answer.Survey
		}

		if h.Member && isLost(h.leftOut) {
			return hint.With(h.leftOut, "a restore needs all members; make ssh %s work, "+
				"or, if that machine is off for good, name another with foxmq setup and --rename %[1]s=NEW", h.Name)
		}
		if h.Member {
			return h.leftOut
		}
		return nil
	})
}

// planSite chooses the cluster, and drafts the keys and invitations that the site needs for it.
func (r *restore) planSite(ctx context.Context) (err error) {
	var renewal setup.Renewal
	if reason := r.whyNewCluster(); reason == "" {
		if r.book, err = r.bookOfBackup(); err != nil {
			return err
		}
		r.Say("the backup's own cluster continues")
	} else {
		r.Say("a new cluster continues from the backup, since " + reason)
		renewal.Founders = r.planNewKeys()
	}
	r.warnOfFormerMembers()

	renewal.Uninvited = r.planFollowers()
	if r.site, err = r.restoration.Plan(ctx, renewal); err != nil {
		return err
	}
	for i, h := range r.hosts {
		h.Delivery = r.site.Hosts[i]
	}
	for _, text := range r.site.Warnings {
		r.Warn(text)
	}
	return nil
}

// planNewKeys returns the members' addresses if they need new keys, and otherwise nil.
func (r *restore) planNewKeys() map[string]string {
	if !r.needsNewKeys() {
		return nil
	}

	r.Say("all members get new keys")
	if own := r.where(func(h *host) bool { return h.Member && h.Keys.Key == nil }); len(own) > 0 {
		r.Warn("the site will have the private keys of " + namesOf(own) + " too; to keep keys on their hosts, " +
			"restore with a new site of foxmq setup --authority and --public-key")
	}

	addrs := map[string]string{}
	for _, h := range r.members() {
		addrs[h.Name] = r.addressOf(h)
	}
	return addrs
}

// planFollowers returns the followers whose tokens become useless.
func (r *restore) planFollowers() (uninvited []string) {
	for _, h := range r.hosts {
		switch {
		case h.Member:
			continue
		case r.isRevoked(h):
			r.leaveOut(h, errors.New("its invitation was revoked"),
				"take it out of the site: foxmq setup with --remove")
			continue
		case h.Existing && r.book == nil:
			r.leaveOut(h, errors.New("it is of the earlier cluster"),
				"empty its data, and give it a token of foxmq invite")
			continue
		}

		needsToken := !h.Existing && !r.staysInvited(h)
		if needsToken {
			uninvited = append(uninvited, h.Name)
		}
		switch {
		case h.leftOut != nil && needsToken:
			r.leaveOut(h, h.leftOut, "empty its data, invite it with foxmq setup and --follower, and deploy")
		case h.leftOut != nil:
			r.leaveOut(h, h.leftOut, "it returns by itself if it has its files; otherwise deploy")
		case needsToken:
			r.Say(h.Name + ": joins anew, with a new invitation")
			r.remaining.Uninvited = append(r.remaining.Uninvited, h.Name)
			fallthrough
		default:
			r.remaining.Followers = append(r.remaining.Followers, h.Name)
		}
	}
	return uninvited
}

func (r *restore) leaveOut(h *host, cause error, remedy string) {
	h.leftOut = cause
	r.Warn(fmt.Sprintf("%s is left out: %v; %s", h.Name, cause, remedy))
	r.remaining.LeftOut = append(r.remaining.LeftOut, h.Name)
}

// planMembers has each member check the files that it will run with.
func (r *restore) planMembers() (err error) {
	var book []byte
	if r.book != nil {
		if book, err = r.book.Text(); err != nil {
			return err
		}
	}

	// No secret leaves before all hosts are known to be unedited, and this copy to be the newest.
	for _, h := range r.members() {
		if _, found := h.Files[config.TrustFile]; r.backup.Rules.Restricts() && !found {
			return ErrNoRules
		}
		if r.book == nil {
			book = h.Keys.Book
		}
		h.Keys.Book = book
		h.change.Keys = r.keysFor(h, book)
	}
	err = r.each(r.included(), 1, r.planConfiguration)
	if err := errors.Join(err, r.checkCopy()); err != nil {
		return err
	}

	if err = r.eachMember((*host).checkForRestore); err == nil {
		r.probe()
	}
	r.warnOnce()
	return err
}

func (h *host) checkForRestore() error {
	h.action = start
	h.founds = true      // it waits for all other members
	h.change.Idle = true // the usual check would judge the data that is about to be replaced
	if _, err := h.conn.call(request{Op: opPropose, Change: &h.change}); err != nil {
		return err
	}

	answer, err := h.step(restoreRequest{Step: stepCheck})
	h.warnings = append(h.warnings, answer.Warnings...)
	return err
}

func (r *restore) planConfiguration(h *host) error {
	if h.Member && h.Existing && !h.has(config.SettingsFile) {
		return errNoSettings()
	}
	return h.planFiles(r.site.Authority)
}
