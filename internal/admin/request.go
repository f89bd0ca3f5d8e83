package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// maxBody limits a request body, in bytes, unless the struct tag of the field Body sets
// another limit.
const maxBody = "16384"

// A body is large if it has more than largeBody bytes. At most largeBodies such requests are served
// at a time, and each body must arrive within largeBodyTimeout.
const (
	largeBody        = 1 << 20
	largeBodies      = 4
	largeBodyTimeout = time.Minute
)

// largeBodyMemory is the memory that a node needs for each large request that it serves at a time.
// Decoding and publishing copy a body several times.
const largeBodyMemory = 512 << 20

// FitMemory fits large requests, long lists and watchers to the node's memory. It may be called at any time.
func (s *Server) FitMemory(limit memory.Limit) {
	s.large.Limit(int64(limit.Fit(largeBodies, largeBodyMemory, 1)))
	s.batchRoom.fit(limit)
	if s.cfg.Cluster != nil {
		s.cfg.Cluster.FitMemory(limit)
	}
}

// limitLargeBodies makes a request with a large body wait until it may be read. Call the returned
// function when the request is answered.
func (s *Server) limitLargeBodies(w http.ResponseWriter, r *http.Request) (done func()) {
	// These routes read no body, and may last for ever.
	bodiless := r.Method == http.MethodGet || r.Method == http.MethodHead
	if bodiless || r.ContentLength >= 0 && r.ContentLength <= largeBody {
		return func() {}
	}
	allowTime := func() {
		control, due := http.NewResponseController(w), time.Now().Add(largeBodyTimeout)

		// Errors mean an in-process call: no deadline needed.
		_, _ = control.SetReadDeadline(due), control.SetWriteDeadline(due.Add(writeTimeout))
	}
	allowTime()
	if r.ContentLength < 0 { // only reading shows whether a chunked body is large
		head, _ := io.ReadAll(io.LimitReader(r.Body, largeBody+1)) // the route gets the error when it reads on
		r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(head), r.Body))
		if len(head) <= largeBody {
			return func() {}
		}
	}

	_ = s.large.Acquire(context.WithoutCancel(r.Context()), fair.Key{}, 1) // fails only if its context ends

	allowTime() // the wait does not count
	return func() { s.large.Release(1) }
}

// readRequest fills a struct with the parameters of a request. The tags of its fields give each
// parameter's source and valid values:
//
//	path, query  the parameter's name
//	default      its value if the request has none
//	from, to     the bounds of a number
//	of           the allowed values, separated by commas
//	jsonschema   its description
//
// A field named Body gets the JSON body; its tag "to" limits the size. If the struct has a method
// Check, that is called last.
func readRequest(w http.ResponseWriter, r *http.Request, into any) error {
	query, queryErr := url.ParseQuery(r.URL.RawQuery)
	var known []string
	all := reflect.ValueOf(into).Elem()
	for _, f := range reflect.VisibleFields(all.Type()) {
		value, name := all.FieldByIndex(f.Index), f.Tag.Get("query")
		switch {
		case f.Name == "Body":
			most, _ := strconv.ParseInt(cmp.Or(f.Tag.Get("to"), maxBody), 10, 64)
			if err := readBody(w, r, most, value.Addr().Interface()); err != nil {
				return err
			}
		case f.Tag.Get("path") != "":
			if err := setParameter(value, f.Tag, r.PathValue(f.Tag.Get("path"))); err != nil {
				return badRequest("%s: %v", f.Tag.Get("path"), err)
			}
		case len(query[name]) > 1:
			return badRequest("%s: want one value", name)
		case name != "":
			if err := setParameter(value, f.Tag, cmp.Or(query.Get(name), f.Tag.Get("default"))); err != nil {
				return badRequest("%s: %v", name, err)
			}
			known = append(known, name)
			delete(query, name)
		}
	}
	switch { // refuse unknown parameters, so that a mistyped filter is not ignored
	case known == nil:
	case queryErr != nil:
		return badRequest("%v: percent-encode the values", queryErr)
	case len(query) > 0:
		return badRequest("unknown parameter %.80q: want %s",
			slices.Sorted(maps.Keys(query))[0], strings.Join(known, ", "))
	}
	if in, ok := into.(interface{ Check() error }); ok {
		if err := in.Check(); err != nil {
			return badRequest("%v", err)
		}
	}
	return nil
}

// setParameter sets a field from a text. An empty text leaves it zero.
func setParameter(v reflect.Value, tag reflect.StructTag, text string) error {
	if text == "" {
		return nil
	}
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	switch {
	case v.Kind() == reflect.String:
		if of := choices(tag); of != nil && !slices.Contains(of, text) {
			return fmt.Errorf("want one of %s", strings.Join(of, ", "))
		}
		v.SetString(text)
	case v.Kind() == reflect.Bool:
		b, err := strconv.ParseBool(text)
		if err != nil {
			return errors.New("want true or false")
		}
		v.SetBool(b)
	case v.Type() == reflect.TypeFor[time.Time]():
		at, err := time.Parse(time.RFC3339, text)
		if err != nil {
			return errors.New("want a time such as 2026-12-24T18:00:00Z")
		}
		v.Set(reflect.ValueOf(at))
	default:
		least, most := bounds(tag, v.Type())
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < least || n > most {
			return fmt.Errorf("want a number from %d to %d", least, most)
		}
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	}
	return nil
}

func choices(tag reflect.StructTag) []string {
	if of := tag.Get("of"); of != "" {
		return strings.Split(of, ",")
	}
	return nil
}

func bounds(tag reflect.StructTag, t reflect.Type) (least, most int64) {
	least, _ = strconv.ParseInt(tag.Get("from"), 10, 64)
	most, err := strconv.ParseInt(tag.Get("to"), 10, 64)
	if err != nil {
		most = 1<<(t.Bits()-1) - 1
	}
	return least, most
}

func readBody(w http.ResponseWriter, r *http.Request, most int64, into any) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, most))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return refusal(http.StatusRequestEntityTooLarge, "TOO_LARGE", "the body is longer than %d bytes", most)
	}
	if err == nil {
		err = decodeJSON(bytes.TrimPrefix(body, []byte("\uFEFF")), into)
	}
	if err != nil {
		return badRequest("invalid request body: %v", err)
	}
	return nil
}

// decodeJSON decodes exactly one JSON value, and refuses unknown fields.
func decodeJSON(text []byte, into any) error {
	if !utf8.Valid(text) { // the decoder would change such bytes silently
		return errors.New("want JSON in UTF-8")
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	d.UseNumber()
	err := d.Decode(into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return typeError(wrong)
	}
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("it is empty, want JSON")
	case err != nil:
		return err
	}
	if _, err = d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("trailing data after the JSON value")
	}
	return nil
}

var fieldName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,39}$`)

// typeError says which field has a wrong value. The decoder's path is in the client's spelling, and also
// has positions in lists and keys of maps. Only what looks like a field's name is repeated.
func typeError(wrong *json.UnmarshalTypeError) error {
	path := strings.Split(strings.ToLower(wrong.Field), ".")
	path = slices.DeleteFunc(path, func(part string) bool { return !fieldName.MatchString(part) })
	field := cmp.Or(strings.Join(path, "."), "the body")

	if corrupt, ok := errors.AsType[base64.CorruptInputError](wrong.Err); ok {
		return fmt.Errorf("%.80s: %w", field, corrupt)
	}
	return fmt.Errorf("%.80s cannot be a JSON %.40s: see /v1/openapi.json", field, wrong.Value)
}
