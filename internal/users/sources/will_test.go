package sources

import (
	"fmt"
	"testing"
)

func TestMosquittosUsersAreAdmittedWithoutADeniedWill(t *testing.T) {
	s := mustLoad(t,
		fmt.Sprintf("[[source]]\ntype = 'mosquitto'\npassword-file = '%s'\n", write(t, "passwords", secretOfAlice)))
	g, err := s.Authenticate(t.Context(), &Login{User: "alice", Certified: true}, nobody)
	if err != nil || !g.Account.DropsDeniedWill() {
		t.Errorf("%+v, %v", g, err)
	}
}
