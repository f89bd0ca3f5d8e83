package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
)

// link returns a path with a query of names and values. Of a name the last value counts, and an empty one is left out.
// Client ids and topics travel in queries, because browsers rewrite ".." in a path and line ends in a form's field.
func link(path string, pairs ...any) string {
	query := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		if name, value := fmt.Sprint(pairs[i]), fmt.Sprint(pairs[i+1]); value != "" {
			query.Set(name, value)
		} else {
			query.Del(name)
		}
	}
	return strings.TrimSuffix(path+"?"+query.Encode(), "?")
}

// segment makes any name one segment of an API's path.
func segment(name string) string { return strings.ReplaceAll(url.PathEscape(name), ".", "%2E") }

// request returns a request to the API on behalf of a browser's.
func request(from *http.Request, method, target string, body any) *http.Request {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body) // the API's types can be encoded
	}
	r, _ := http.NewRequestWithContext(from.Context(), method, target, bytes.NewReader(encoded)) // link and segment make valid targets
	r.RemoteAddr = from.RemoteAddr
	return r
}

// answer takes what the API writes.
type answer struct {
	status int
	body   bytes.Buffer
}

func (a *answer) Header() http.Header         { return http.Header{} }
func (a *answer) WriteHeader(status int)      { a.status = status }
func (a *answer) Write(p []byte) (int, error) { return a.body.Write(p) }

// refusal returns the API's error, if it has answered with one.
func (a *answer) refusal() error {
	if a.status < http.StatusMultipleChoices {
		return nil
	}
	err := &admin.Error{Status: max(a.status, http.StatusBadRequest), Message: "the link is incomplete"}
	_ = json.Unmarshal(a.body.Bytes(), err) // what is not JSON is the redirect of a path with an empty segment
	return err
}

func (v *visit) ask(method, target string, body any) *answer {
	var a answer
	v.api.ServeHTTP(&a, request(v.r, method, target, body))
	v.read.Add(int64(a.body.Len()))
	return &a
}

// call asks the API, and decodes the answer unless into is nil.
func (v *visit) call(method, target string, body, into any) error {
	a := v.ask(method, target, body)
	if err := a.refusal(); err != nil || into == nil {
		return err
	}
	return json.Unmarshal(a.body.Bytes(), into)
}

func get[T any](v *visit, path string, pairs ...any) (T, error) {
	var result T
	err := v.call(http.MethodGet, link(path, pairs...), nil, &result)
	return result, err
}
