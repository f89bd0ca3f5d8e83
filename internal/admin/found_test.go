package admin_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
)

func TestFound(t *testing.T) {
	var refusal error
	asked := 0
	base, stop := serve(t, admin.Config{Node: &node{}, Found: func() ([]int, error) {
		asked++
		return []int{2}, refusal
	}})
	defer func() { _ = stop() }()
	ask := func(method, bearer, origin string) (code int, answer string) {
		t.Helper()
		req, err := http.NewRequest(method, base+"/v1/found", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+bearer)
		req.Header.Set("Origin", origin)
		return send(t, req)
	}
	for _, c := range []struct {
		method, bearer, origin string
		code                   int
	}{
		{"GET", token, "", 405},
		{"POST", "", "", 401},
		{"POST", token, "http://example.com", 403},
	} {
		if code, answer := ask(c.method, c.bearer, c.origin); code != c.code || asked > 0 {
			t.Errorf("%+v: got %d %s; the node was asked %d times", c, code, answer, asked)
		}
	}
	if code, answer := ask("POST", token, ""); code != 200 || answer != "{\n  \"without\": [\n    2\n  ]\n}\n" {
		t.Errorf("got %d %s", code, answer)
	}
	refusal = errors.New("it is there already")
	code, answer := ask("POST", token, "")
	if code != 409 || answer != "{\n  \"code\": \"CONFLICT\",\n  \"message\": \"it is there already\"\n}\n" {
		t.Errorf("got %d %s", code, answer)
	}
}
