package admin

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/admin/tokens"
)

// Changes takes the operator's word on the next list of members. Its methods must be safe for concurrent use.
type Changes interface {
	Book() (Book, error)
	// Approve and Withdraw return when the word is ordered.
	Approve(ctx context.Context, book string, lasts time.Duration) error
	Withdraw(ctx context.Context) error
}

// Errors of Changes, beside ErrLevel.
var (
	ErrBadList  = badRequest("invalid list of members")
	ErrNoChange = conflict("refused")
)

// Book is the answer to GET /v1/members/book.
type Book struct {
	Text     string `json:"address_book" jsonschema:"address-book.toml with the present members"`
	Founding string `json:"founding_book" jsonschema:"what the table [cluster] of a later book has as founding-book"`
	Alone    bool   `json:"alone" jsonschema:"the node has no address book, and the address in this one means nothing"`
	Level    uint64 `json:"level" jsonschema:"of the machine; members can change from 5 on"`
}

// Approval is the body of PUT /v1/members/approval.
type Approval struct {
	Text    string `json:"address_book" jsonschema:"address-book.toml with the next list, as foxmq members writes it"`
	Seconds uint32 `json:"seconds" jsonschema:"how long the approval holds, a week at most"`
}

// LongestApproval is how long an approval can hold.
const LongestApproval = 7 * 24 * time.Hour

func (s *Server) memberRoutes() []route {
	return when(s.cfg.Changes != nil,
		operation("GET /v1/members/book", tokens.Viewer, "The address book of the present members",
			func(context.Context, *none) (Book, error) { return s.cfg.Changes.Book() }),
		operation("PUT /v1/members/approval", tokens.Administrator, "Approve the next list of members, for this member", ordered(s.approve)),
		operation("DELETE /v1/members/approval", tokens.Administrator, "Withdraw this member's approval",
			ordered(func(ctx context.Context, _ *none) (none, error) { return none{}, s.cfg.Changes.Withdraw(ctx) })),
	)
}

type approvalRequest struct {
	Body Approval `to:"524288"`
}

func (s *Server) approve(ctx context.Context, in *approvalRequest) (none, error) {
	lasts := time.Duration(in.Body.Seconds) * time.Second
	if lasts == 0 || lasts > LongestApproval {
		return none{}, badRequest("seconds: want a number from 1 to %d", LongestApproval/time.Second)
	}
	note(ctx, "seconds", in.Body.Seconds)
	return none{}, s.cfg.Changes.Approve(ctx, in.Body.Text, lasts)
}
