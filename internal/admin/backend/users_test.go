package backend

import (
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// An earlier release stored rules with placeholders that are refused today.
func TestANewSecretKeepsStoredRules(t *testing.T) {
	rule := users.Rule{Publish: true, Filter: "a/${site}"}
	u := replicated.User{Rules: []users.Rule{rule}}
	secret, err := applyRequest(&u, &admin.User{GenerateSecret: true, ACL: sources.WriteACL(u.Rules)})
	if err != nil || secret == "" || len(u.Rules) != 1 || u.Rules[0] != rule {
		t.Errorf("%+v, %v", u.Rules, err)
	}
}
