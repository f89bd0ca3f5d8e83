package admin_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
)

func TestBackup(t *testing.T) {
	backup := func(_ context.Context, to io.Writer) error { _, err := io.WriteString(to, "all of it"); return err }
	base, stop := serve(t, admin.Config{
		Node:   &node{},
		Backup: func(ctx context.Context, _ admin.BackupParts, to io.Writer) error { return backup(ctx, to) },
	})
	defer func() { _ = stop() }()
	request := func() *http.Request {
		req, err := http.NewRequest(http.MethodGet, base+"/v1/backup", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		bearing(req)
		return req
	}
	expect := func(code int, answer string) {
		t.Helper()
		if c, a := send(t, request()); c != code || a != answer {
			t.Errorf("got %d %s, want %d %s", c, a, code, answer)
		}
	}
	if code, answer := get(t, base+"/v1/backup"); code != 401 {
		t.Errorf("a request as a web page could make it: %d %s", code, answer)
	}
	expect(200, "all of it")
	backup = func(context.Context, io.Writer) error { return errors.New("no quorum") }
	expect(503, "{\n  \"code\": \"SERVICE_UNAVAILABLE\",\n  \"message\": \"no quorum\"\n}\n")

	backup = func(_ context.Context, to io.Writer) error {
		expect(409,
			"{\n  \"code\": \"CONFLICT\",\n  \"message\": \"another backup is being taken from this node\"\n}\n")
		_, err := to.Write(make([]byte, 1<<20))
		return errors.Join(err, errors.New("the disk cannot be read"))
	}
	resp, err := http.DefaultClient.Do(request())
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.ReadAll(resp.Body); err == nil {
		t.Error("a backup that was broken off seems to be whole")
	}
}
