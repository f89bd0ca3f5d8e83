package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
)

// link returns a path with a query built from pairs of name and value. If a name repeats, its last
// value counts. Empty values are left out. Client ids and topics are passed in queries, because
// browsers would change ".." in a path, and line breaks in a form field.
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

// segment escapes a name so that it is exactly one segment of an API path.
func segment(name string) string { return strings.ReplaceAll(url.PathEscape(name), ".", "%2E") }

// path returns a path of the API. Each $NAME in the pattern stands for that parameter of the
// browser's query.
func (v *visit) path(pattern string) string {
	return os.Expand(pattern, func(name string) string { return segment(v.Query.Get(name)) })
}

// request returns a request to the API, with the context and the remote address of the
// browser's request.
func request(from *http.Request, method, target string, body any) *http.Request {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body) // cannot fail for the API's types
	}

	// This cannot fail: the functions link and segment make valid targets.
	r, _ := http.NewRequestWithContext(from.Context(), method, target, bytes.NewReader(encoded))
	r.RemoteAddr = from.RemoteAddr
	return r
}

// recorder is an http.ResponseWriter that keeps the API's response in memory.
type recorder struct {
	status int
	body   bytes.Buffer
}

func (r *recorder) Header() http.Header         { return http.Header{} }
func (r *recorder) WriteHeader(status int)      { r.status = status }
func (r *recorder) Write(p []byte) (int, error) { return r.body.Write(p) }

// apiError returns the error that the API has answered with, or nil.
func (r *recorder) apiError() error {
	if r.status < http.StatusMultipleChoices {
		return nil
	}
	err := &admin.Error{Status: max(r.status, http.StatusBadRequest), Message: "the link is incomplete"}
	_ = json.Unmarshal(r.body.Bytes(), err) // fails only for a redirect, which the mux sends if a path segment is empty
	return err
}

func (v *visit) ask(method, target string, body any) *recorder {
	var a recorder
	v.api.ServeHTTP(&a, request(v.r, method, target, body))
	v.read.Add(int64(a.body.Len()))
	return &a
}

// call sends a request to the API, and decodes the response unless into is nil.
func (v *visit) call(method, target string, body, into any) error {
	a := v.ask(method, target, body)
	if err := a.apiError(); err != nil || into == nil {
		return err
	}
	return json.Unmarshal(a.body.Bytes(), into)
}

func (v *visit) get[T any](path string, pairs ...any) (T, error) {
	var result T
	err := v.call(http.MethodGet, link(path, pairs...), nil, &result)
	return result, err
}
