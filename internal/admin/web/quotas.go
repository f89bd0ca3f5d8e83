package web

import (
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// account is a row of the page.
type account struct {
	admin.Account
	Pools []holding
}

// holding is the use of a quota, or of the whole pool if there is none.
type holding struct {
	Meter   meter
	Limited bool
}

func quotas(v *visit) (any, error) {
	list, err := get[admin.AccountList](v, "/v1/quotas", "user", v.Query.Get("user"))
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
				a.Pools = append(a.Pools, holding{meter{Limit: inspect.Limit{Name: p.Name, Used: held, Max: most, Bytes: p.Bytes, Cluster: true}}, limited})
			}
		}
	}
	return rows
}

func setQuota(v *visit) (next, outcome string, err error) {
	form := v.r.PostForm
	change := admin.QuotaChange{User: form.Get("name"), Anonymous: form.Has("anonymous"), Quota: map[string]int64{}}
	for _, p := range admin.Pools() {
		if p.Name != form.Get("pool") {
			continue
		}
		if change.Quota[p.Name], err = p.ParseQuota(form.Get("quota")); err != nil {
			return "", "", badForm("quota: " + err.Error())
		}
	}
	return "/quotas", "Saved the quota.", v.call(http.MethodPut, "/v1/quotas", change, nil)
}
