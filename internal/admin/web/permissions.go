package web

import (
	"cmp"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
)

// Where a user's permissions come from. The form asks for that, because a user without rules gets
// those of others: an emptied field alone would widen its rights.
const (
	ownRules    = "own"
	commonRules = "common"
	noLimits    = "superuser"
)

// permissions are a user's permissions as the form has them.
type permissions struct{ Source, Rules, Version string }

// permissionsPage is the data of the page that edits them.
type permissionsPage struct {
	User          admin.User
	Stored, Typed permissions
	Common        string // the rules of the user *
}

func readPermissions(v *visit) (*permissionsPage, error) {
	u, err := v.get[admin.User](v.path("/v1/users/$name"))
	if err != nil {
		return &permissionsPage{}, err
	}

	stored := permissions{Source: ownRules, Rules: formatRules(rulesOf(&u)), Version: u.Version}
	if u.Superuser {
		stored.Source = noLimits
	} else if stored.Rules == "" {
		stored.Source = commonRules
	}

	everyone, err := v.get[admin.User]("/v1/users/*")
	return &permissionsPage{User: u, Stored: stored, Typed: stored, Common: formatRules(rulesOf(&everyone))}, err
}

func oneUser(v *visit) (any, error) { return readPermissions(v) }

// editPermissions handles the form. After an error it shows the form again as it was sent.
func editPermissions(v *visit) {
	if !v.parseForm() {
		return
	}
	form := v.r.PostForm
	typed := permissions{Source: form.Get("source"), Rules: form.Get("rules"), Version: v.Query.Get("version")}

	// After a conflict, a checkbox has the version that the operator agrees to replace.
	typed.Version = cmp.Or(form.Get("replace"), typed.Version)

	err := savePermissions(v, typed)
	if err == nil {
		name := v.Query.Get("name")
		v.session.outcome.Store(new("Saved the permissions of " + short(name) + "."))
		v.redirect(link("/user", "name", name))
		return
	}

	shown, _ := readPermissions(v) // the text is kept even if the user is gone
	shown.Typed = typed
	v.Section = "Users"
	v.Data = shown
	v.show(v.setError(err), "user")
}

func savePermissions(v *visit, p permissions) error {
	rules, err := parseRules(p.Rules)
	switch {
	case err != nil:
		return err
	case p.Version == "", p.Source != ownRules && p.Source != commonRules && p.Source != noLimits:
		return badForm("the form is incomplete; open the user's page again")
	case p.Source == ownRules && len(rules) == 0:
		return badForm(`there is no rule, which may allow more than before: write one, or choose "No rules"`)
	case p.Source == commonRules && len(rules) > 0:
		return badForm(`these rules would not apply: choose "The rules below", or delete them`)
	}

	change := map[string]any{"acl": rules, "is_superuser": p.Source == noLimits, "permissions_version": p.Version}
	return v.call(http.MethodPatch, v.path("/v1/users/$name"), change, nil)
}
