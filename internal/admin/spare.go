package admin

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/tokens"
)

type spareQuery struct {
	Without string `query:"without" jsonschema:"the numbers of members, separated by commas; if empty, the node that answers"`
}

func (s *Server) spareRoutes() []route {
	return routesIf(s.cfg.Cluster != nil && s.cfg.History != nil,
		operation("GET /v1/spare", tokens.Viewer,
			"Whether the cluster can do without a member now: its quorum, its state and its history", s.spare))
}

func (s *Server) spare(ctx context.Context, in *spareQuery) (inspect.Spare, error) {
	if s.OnFollower() {
		if in.Without != "" {
			return inspect.Spare{}, refusal(http.StatusConflict, "NOT_A_MEMBER", "%v", s.cfg.AskMember())
		}
		return inspect.SpareFollower(s.cfg.Cluster.Self()), nil
	}

	list := s.cfg.Members()
	without, err := list.parseNumbers(in.Without)
	if err != nil {
		return inspect.Spare{}, err
	}
	if len(without) == 0 {
		without = []int{s.cfg.Cluster.Self()}
	}
	return s.cfg.Cluster.Spare(ctx, s.cfg.History, without, list.Unresponsive()), nil
}

// parseNumbers reads the parameter "without", and returns each member once.
func (l *MemberList) parseNumbers(text string) (numbers []int, _ error) {
	if text == "" {
		return nil, nil
	}
	for field := range strings.SplitSeq(text, ",") {
		number, err := strconv.Atoi(field)
		if err != nil || !slices.ContainsFunc(l.Members, func(m Member) bool { return m.Node == number }) {
			return nil, badRequest("without: %.20q is not the number of a member; GET /v1/members lists them", field)
		}
		numbers = append(numbers, number)
	}

	slices.Sort(numbers)
	return slices.Compact(numbers), nil
}

// Unresponsive returns the members that are connected, but take no part in consensus.
func (l *MemberList) Unresponsive() (numbers []int) {
	for _, m := range l.Members {
		if m.Unresponsive {
			numbers = append(numbers, m.Node)
		}
	}
	return numbers
}
