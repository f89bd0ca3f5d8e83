package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/memory"
)

func TestOnlyALargeChunkedBodyWaitsForOtherUploads(t *testing.T) {
	for size, waits := range map[int]bool{10: false, largeBody: false, largeBody + 10: true} {
		synctest.Test(t, func(t *testing.T) {
			s := &Server{large: fair.NewSemaphore(largeBodies, 1)}
			s.large.TryAcquire(fair.Key{}, 1)
			s.FitMemory(memory.Limit{Bytes: largeBodyMemory})
			r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(strings.Repeat("x", size)))
			r.ContentLength = -1
			read := make(chan int64, 1)
			go func() {
				defer s.limitLargeBodies(httptest.NewRecorder(), r)()
				n, _ := io.Copy(io.Discard, r.Body)
				read <- n
			}()
			if synctest.Wait(); (len(read) == 0) != waits {
				t.Errorf("a body of %d bytes: waits is %v", size, !waits)
			}
			s.large.Release(1)
			if n := <-read; n != int64(size) {
				t.Errorf("the route has read %d bytes of %d", n, size)
			}
		})
	}
}

func TestAWrongValueIsNamedByItsField(t *testing.T) {
	for body, want := range map[string]string{
		`7`:                 "the body cannot be a JSON number",
		`[{},{"topic":7}]`:  "topic cannot be a JSON number",
		`[{"QoS":"1"}]`:     "qos cannot be a JSON string",
		`[{"if":"absent"}]`: "if cannot be a JSON string",
		`[{"if":[1]}]`:      "if cannot be a JSON number",

		`[{"properties":{"user_properties":{"a\nb":7}}}]`:  "properties.user_properties cannot be a JSON number",
		`[{"properties":{"correlation_data_base64":"!"}}]`: "properties.correlation_data_base64: illegal base64 data",
	} {
		if err := decodeJSON([]byte(body), new(publishList)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", body, err, want)
		}
	}
}
