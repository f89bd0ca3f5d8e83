package login_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/login"
)

func TestFilesDecideOnlyAnonymousLoginsAndTheirOwnPasswords(t *testing.T) {
	bySCRAM := func(user string) broker.Attempt {
		return broker.Attempt{Method: broker.MethodSCRAM, Data: []byte("n,,n=" + user + ",r=0123456789abcdef")}
	}

	logins := openAll(t, login.Config{AllowAnonymous: true})
	for name, test := range map[string]struct {
		attempt broker.Attempt
		want    bool
	}{
		"anonymous":         {as("", ""), true},
		"users.toml":        {as("fay", password), true},
		"users.toml, SCRAM": {bySCRAM("fay"), true},
		"cluster":           {as("cleo", password), false},
		"cluster, SCRAM":    {bySCRAM("cleo"), false},
		"Mosquitto":         {as("mia", password), false},
		"HTTP":              {as("hal", password), false},
		"certificate":       {certified("fay"), false},
		"trusted network":   {fromInside(as("fay", "")), false},
		"token":             {asToken(as("fay", password)), false},
		"token as password": {as("", password), false},
	} {
		if got := logins.DecidedByFiles(&test.attempt); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
