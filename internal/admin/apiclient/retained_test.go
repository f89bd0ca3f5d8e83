package apiclient

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/util/hint"
)

func TestAnOlderNodeCannotIgnoreAnAge(t *testing.T) {
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("older_than") {
			fmt.Fprint(w, `{"data": [{"topic": "new", "version": "7"}]}`)
			return
		}
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"code":"BAD_REQUEST","message":"unknown parameter \"older_than\": want filter, unsafe_text"}`)
	})

	for _, age := range []time.Duration{0, time.Hour} {
		found, err := c.RetainedOlderThan(t.Context(), "#", age)
		if len(found) > 0 || !strings.Contains(hint.Of(err), "upgrade") {
			t.Errorf("with the age %v: %v, %v", age, found, err)
		}
	}
}
