package status

import (
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/logging"
)

func TestAProblemIsLoggedWithoutTokens(t *testing.T) {
	const token = "x7Kq9Lm2Zp4RwT8bN3vY"
	alias := logging.Alias(token)
	for _, test := range []struct{ id, user, want string }{
		{"truck-7", "fleet", `client "truck-7" of user "fleet"`},
		{token, `a"b`, `client "` + alias + `" of user "a\"b"`},
		{`a"b`, token, `client "a\"b" of user "` + alias + `"`},
		{"c", alias, `client "c" of user "` + alias + `"`},
	} {
		owner := loss.Owner{Kind: loss.Client, Name: test.id, User: test.user}.String()
		got := fmt.Sprint(logFields(&inspect.Problem{Subject: owner, Text: owner + " lost 1 message"}, zap.Skip()))
		if strings.Count(got, test.want) != 2 {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
