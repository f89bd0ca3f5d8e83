package web

import (
	"encoding/json"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
)

// shownRules is how many rules of a user the list shows.
const shownRules = 8

// user is a row of the page.
type user struct {
	admin.User
	Rules     []rule
	MoreRules int
}

// rule is an entry of a user's access list.
type rule struct {
	Permission, Action, Topic string
	QoS                       []int
	Retain                    any // nil: any message
}

func users(v *visit) (any, error) {
	var shown struct {
		Users []user
		Next  string // the name after which the next page begins; "": this is the last one
	}
	list, err := get[admin.UserList](v, "/v1/users", "after", v.Query.Get("after"))
	for _, u := range list.Users[:min(len(list.Users), pageRows)] {
		var rules []rule
		_ = json.Unmarshal(u.ACL, &rules) // it is empty if there are none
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
	name := v.Query.Get("name")
	return "/users", "Removed the user " + short(name) + ".", v.call(http.MethodDelete, "/v1/users/"+segment(name), nil, nil)
}
