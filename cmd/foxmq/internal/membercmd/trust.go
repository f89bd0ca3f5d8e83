package membercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const trustLong = `Show which node may speak for whom: the rules of trust.toml, the members' votes, and refusals.

The exit code is 1 unless rules are in force and the asked members have no other file.

With several nodes in --admin, it also warns if they share an admin token or a TLS key, or if
another node's certificate has an administrator's name.`

// trustEvery is the pause between two looks at the vote.
const trustEvery = 200 * time.Millisecond

// NewTrust returns the command foxmq trust.
func NewTrust() *cobra.Command {
	cmd := cmdline.NewGroup("trust", "Show which node may speak for whom, and the members' votes on that")
	cmd.AddCommand(newTrustDraft(), newTrustTry())
	cmd.Long = trustLong
	wait := cmd.Flags().Duration("wait", 0, "how long to wait for the file to be in force")
	asJSON := cmd.Flags().Bool("json", false, "show it as JSON")

	return remote.MembersCommand(cmd, func(cmd *cobra.Command, nodes remote.Nodes, args []string) error {
		if len(args) > 0 {
			return cmdline.UnknownCommand(cmd, args[0])
		}
		if *wait < 0 {
			return exit.Usagef("--wait %v: want 0 or more", *wait)
		}

		survey, err := awaitTrust(cmd.Context(), nodes, *wait)
		if err != nil {
			return err
		}
		return showTrust(cmd, survey, *asJSON)
	})
}

func showTrust(cmd *cobra.Command, s *trustSurvey, asJSON bool) (err error) {
	verdict := s.verdict()
	shown := *s.main.Trust
	shown.InForce = verdict == nil
	shown.Warnings = s.warnings()
	shown.Refusals = []admin.TrustRefusal{}
	for _, a := range s.answers {
		shown.Refusals = append(shown.Refusals, a.Refusals...)
	}
	shown.Records, err = s.records(cmd.Context())
	if err != nil {
		return err
	}

	if asJSON {
		err = output.WriteJSON(cmd.OutOrStdout(), shown)
	} else {
		for _, a := range s.answers {
			if a.Stale != "" {
				fmt.Fprintf(cmd.OutOrStdout(), "%s may not know the latest rules: %s\n",
					a.from.Addr, plainLine(a.Stale))
			}
		}
		if len(s.answers) > 1 {
			fmt.Fprintf(cmd.OutOrStdout(), "according to %s:\n", s.main.from.Addr)
		}
		err = writeTrust(cmd.OutOrStdout(), &shown)
	}
	for _, warning := range shown.Warnings {
		output.Warn(cmd.ErrOrStderr(), plainLine(warning))
	}
	return cmp.Or(err, verdict)
}

// trustSurvey has the answers of the nodes that were asked.
type trustSurvey struct {
	main     trustAnswer // has the rules that most of them report
	majority bool        // more than half of them do
	answers  []trustAnswer
	failures []error // of the nodes without an answer
}

type trustAnswer struct {
	*admin.Trust
	from *apiclient.Client
}

// awaitTrust asks the nodes until the vote is over or the time is up. They may still be starting.
func awaitTrust(ctx context.Context, nodes remote.Nodes, wait time.Duration) (*trustSurvey, error) {
	end := time.Now().Add(wait)
	for {
		s, err := surveyTrust(ctx, nodes)
		refused, answered := errors.AsType[*admin.Error](err)
		hopeless := answered && refused.Status < http.StatusInternalServerError
		if err == nil && s.settled() || hopeless || !time.Now().Before(end) || !pace.Sleep(ctx, trustEvery) {
			return s, err
		}
	}
}

func surveyTrust(ctx context.Context, nodes remote.Nodes) (*trustSurvey, error) {
	answers, failures, err := remote.Gather(ctx, nodes, (*apiclient.Client).Trust)
	if err != nil {
		return nil, err
	}

	s := &trustSurvey{}
	for i, answer := range answers {
		if answer == nil {
			s.failures = append(s.failures, failures[i])
			continue
		}
		s.answers = append(s.answers, trustAnswer{answer, nodes[i]})
	}

	// A tie goes to an administrator. Beyond that, no node's word counts more than another's.
	candidates := s.answers
	if i := slices.IndexFunc(candidates, func(a trustAnswer) bool { return a.Administrator }); i > 0 {
		candidates = slices.Concat(candidates[i:], candidates[:i])
	}
	main, count := commonest(candidates, trustAnswer.rules)
	s.main = main
	s.majority = 2*count > len(s.answers)
	return s, nil
}

// rules returns all that an answer says about the cluster's rules. The digest would not do, since a
// captured node can repeat it beside other names and scopes.
func (a trustAnswer) rules() any {
	members := slices.Clone(a.Votes)
	for i := range members {
		members[i].Digest = "" // a vote may be on its way
	}
	return []any{a.State, a.Digest, a.Administrators, a.Nodes, a.Scopes, members}
}

// records returns the records of members that are no administrators, as most nodes report them. A
// deposed administrator would leave out its own.
func (s *trustSurvey) records(ctx context.Context) ([]admin.Changed, error) {
	nodes := remote.Nodes{s.main.from}
	for _, a := range s.answers {
		if a != s.main && a.Digest == s.main.Digest {
			nodes = append(nodes, a.from)
		}
	}
	lists, _, err := remote.Gather(ctx, nodes, (*apiclient.Client).TrustRecords)
	if err != nil {
		return nil, err
	}

	lists = slices.DeleteFunc(lists, func(list *[]admin.Changed) bool { return list == nil })
	list, _ := commonest(lists, func(list *[]admin.Changed) any {
		records := slices.Clone(*list)
		for i := range records {
			records[i].AnsweredBy = 0
		}
		return records
	})
	return *list, nil
}

// commonest returns the first of the largest group of answers with equal content, and that group's size.
func commonest[T any](answers []T, content func(T) any) (first T, size int) {
	contents := container.Map(answers, content)
	for i, answer := range answers {
		equal := 0
		for _, other := range contents[i:] {
			if reflect.DeepEqual(contents[i], other) {
				equal++
			}
		}
		if equal > size {
			first = answer
			size = equal
		}
	}
	return first, size
}

// settled reports whether there is nothing to wait for.
func (s *trustSurvey) settled() bool {
	agreed := s.main.State == trustvote.Agreed || s.main.State == trustvote.Off
	return agreed && s.objection() == nil
}

// verdict returns why no rules are in force, or not those of the members' files.
func (s *trustSurvey) verdict() error {
	if err := s.objection(); err != nil {
		return err
	}

	switch s.main.State {
	case trustvote.Agreed:
		return nil
	case trustvote.Off:
		return errors.New("no rules are in force: the members have agreed on off = true")
	}
	return hint.With(errors.New("no trust.toml is in force"), "foxmq trust draft prints one; copy it to every member")
}

// objection returns why a node lacks the rules that it expects, or nil.
func (s *trustSurvey) objection() error {
	for _, a := range s.answers {
		switch {
		case s.isShutOut(a.Node): // a captured member keeps its old file
		case a.FileError != "":
			return fmt.Errorf("node %d does not vote for its file: %s", a.Node, plainLine(a.FileError))
		case a.WaitsFor != "":
			return fmt.Errorf("trust.toml is not in force; node %d waits for %s", a.Node, plainLine(a.WaitsFor))
		case a.Digest != s.main.Digest:
			return fmt.Errorf("%s and %s report different rules", s.main.from.Addr, a.from.Addr)
		}
	}
	return nil
}

// isShutOut reports whether most of several nodes say that the agreed rules do not name a member.
func (s *trustSurvey) isShutOut(member int) bool {
	unnamed := func(node int) bool {
		return slices.ContainsFunc(s.main.Votes, func(v trustvote.Vote) bool { return v.Node == node && v.Name == "" })
	}

	// If only unnamed members were asked, their files are the ones in question.
	askedNamed := slices.ContainsFunc(s.answers, func(a trustAnswer) bool { return !unnamed(a.Node) })
	return s.majority && askedNamed && s.main.State == trustvote.Agreed && unnamed(member)
}

func (s *trustSurvey) warnings() []string {
	warnings := []string{}
	for _, err := range s.failures {
		warnings = append(warnings, err.Error())
	}

	var texts []string
	reporters := map[string][]int{}
	for _, a := range s.answers {
		if a.MissingLine != "" {
			const text = "node %d serves nobody; [nodes] lacks %s (give it the name that scopes use)"
			warnings = append(warnings, fmt.Sprintf(text, a.Node, a.MissingLine))
		}
		for _, text := range a.Warnings {
			if reporters[text] == nil {
				texts = append(texts, text)
			}
			reporters[text] = append(reporters[text], a.Node)
		}
	}
	for _, text := range texts {
		warnings = append(warnings, inspect.Numbered("node", reporters[text])+": "+text)
	}
	return append(warnings, sharedCertificates(s.answers)...)
}
