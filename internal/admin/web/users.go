package web

import (
	"net/http"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/container"
)

// shownRules is how many rules of a user the list shows.
const shownRules = 8

// user is a row of the users page.
type user struct {
	admin.User
	Rules     []rule
	MoreRules int
}

func users(v *visit) (any, error) {
	var shown struct {
		Users []user
		Next  string // the name after which the next page begins; "": this is the last one
	}

	path := "/v1/users"
	if v.Query.Get("kept") != "" {
		path = "/v1/removed-users"
	}

	list, err := v.get[admin.UserList](path, "after", v.Query.Get("after"))
	for _, u := range list.Users[:min(len(list.Users), pageRows)] {
		rules := rulesOf(&u)
		n := min(len(rules), shownRules)
		shown.Users = append(shown.Users, user{u, rules[:n], len(rules) - n})
	}
	if n := len(shown.Users); n > 0 && (list.More || n < len(list.Users)) {
		shown.Next = shown.Users[n-1].Name
	}
	return shown, err
}

func addUser(v *visit) (next, outcome string, err error) {
	form := v.r.PostForm
	u := admin.User{Name: form.Get("name"), Password: form.Get("password"), Superuser: form.Has("superuser")}
	return "/users", "Added the user " + short(u.Name) + ".", v.call(http.MethodPost, "/v1/users", u, nil)
}

func removeUser(v *visit) (next, outcome string, err error) {
	if err := v.call(http.MethodDelete, v.path("/v1/users/$name"), nil, nil); err != nil {
		return "", "", err
	}

	name := v.Query.Get("name")
	outcome = "Removed the user " + short(name) + "."
	removed, notKept := v.get[admin.User](v.path("/v1/removed-users/$name"))
	if warnings := admin.RemovalWarnings(name, notKept == nil); warnings != nil {
		outcome += " " + strings.Join(container.Map(warnings, sentence), " ")
	}
	if warning := removed.StillInFile(); warning != "" {
		outcome += " Warning: " + warning + "."
	}

	left, err := v.get[admin.TimerCount](v.path("/v1/timers/users/$name"))
	switch {
	case err != nil:
		outcome += " " + sentence("cannot tell whether it has timers: "+err.Error())
	case left.Timers > 0:
		outcome += " Warning: its " + plural(left.Timers, "timer") + " will still be published."
		outcome += " The form below the list cancels timers."
		return link("/users", "removed", name), outcome, nil
	}
	return "/users", outcome, nil
}

func cancelUserTimers(v *visit) (next, outcome string, err error) {
	user := v.r.PostForm.Get("user")
	var done admin.CancelledTimers
	err = v.call(http.MethodDelete, "/v1/timers/users/"+segment(user), nil, &done)

	outcome = "Cancelled " + plural(done.Cancelled, "timer") + " of " + short(user) + "."
	if left := done.Left; left != (admin.TimerCount{}) {
		outcome += " It still has " + plural(left.Timers, "timer") + " and " + plural(left.Connections, "connection") +
			". Repeat this until it has none."
	}
	return "/users", outcome, err
}

// account is a row of the quotas page: the use of the shared resources by one user, operator
// or bridge.
type account struct {
	admin.Account
	Pools []holding
}

// holding is an account's use of one shared resource, such as sessions. It is measured against the
// account's quota, or against the resource's total if there is no quota.
type holding struct {
	Meter   meter
	Limited bool
}

func quotas(v *visit) (any, error) {
	list, err := v.get[admin.AccountList]("/v1/quotas", "user", v.Query.Get("user"))
	return struct {
		admin.AccountList
		Rows, NodeRows []account
	}{list, accountRows(list.Accounts, list.Pools), accountRows(list.NodeAccounts, list.NodePools)}, err
}

func accountRows(accounts []admin.Account, pools []admin.Pool) []account {
	rows := make([]account, min(len(accounts), pageRows))
	for i := range rows {
		a := &rows[i]
		a.Account = accounts[i]
		for _, p := range pools {
			most, limited := a.Quota[p.Name]
			if !limited {
				most = p.Size
			}
			if held := a.Held[p.Name]; held > 0 || limited {
				a.Pools = append(a.Pools, holding{
					meter{Limit: inspect.Limit{Name: p.Name, Used: held, Max: most, Bytes: p.Bytes, Cluster: true}},
					limited,
				})
			}
		}
	}
	return rows
}

func setQuota(v *visit) (next, outcome string, err error) {
	form := v.r.PostForm
	change := admin.QuotaChange{User: form.Get("name"), Anonymous: form.Has("anonymous"), Quota: map[string]int64{}}
	change.AtLimit = form.Get("at_limit")

	onlyPolicy := change.AtLimit != "" && form.Get("quota") == ""
	for _, p := range admin.Pools() {
		if onlyPolicy || p.Name != form.Get("pool") {
			continue
		}
		change.Quota[p.Name], err = p.ParseQuota(form.Get("quota"))
		if err != nil {
			return "", "", badForm("quota: " + err.Error())
		}
	}

	err = v.call(http.MethodPut, "/v1/quotas", change, nil)
	outcome = "Saved the quota."
	if err == nil && change.AtLimit == "history" {
		if retention, err := v.get[inspect.Retention]("/v1/retention"); err == nil {
			outcome += " " + retention.Summary()
		}
	}
	return "/quotas", outcome, err
}
