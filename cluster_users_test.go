package foxmq

import (
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/clusterusers"
	"github.com/foxmq/foxmq/internal/sources"
	"github.com/foxmq/foxmq/internal/users"
)

// An earlier release stored rules with placeholders that are refused today.
func TestANewPasswordKeepsStoredRules(t *testing.T) {
	rule := users.Rule{Publish: true, Filter: "a/${site}"}
	u := clusterusers.User{Rules: []users.Rule{rule}}
	err := settle(&u, &admin.User{Password: "another", ACL: sources.WriteACL(u.Rules)})
	if err != nil || u.Hash == "" || len(u.Rules) != 1 || u.Rules[0] != rule {
		t.Errorf("%+v, %v", u.Rules, err)
	}
}
