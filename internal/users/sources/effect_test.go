package sources

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/users"
)

func TestASourceWarnsIfItsDefaultUndoesADenial(t *testing.T) {
	server := serve(t, answering(http.StatusOK,
		`{"result": "allow", "acl": [{"permission": "deny", "action": "all", "topic": "#"}]}`))

	for value, warnings := range map[string]int{"allow": 1, "deny": 0} {
		const table = "[[source]]\ntype = 'http'\nurl = '%s'\ncache = '0'\ndefault = '%s'\n"
		s, said := observed(t, fmt.Sprintf(table, server.URL, value))
		for range 2 {
			if _, err := s.Authenticate(t.Context(), alice("secret"), nobody); err != nil {
				t.Fatal(err)
			}
		}

		if log := said(); strings.Count(log, users.OpenDollarTopics) != warnings {
			t.Errorf("with the default %s: %s", value, log)
		}
	}
}
