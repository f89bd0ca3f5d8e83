package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

func TestOnlyALargeChunkedBodyWaitsForOtherUploads(t *testing.T) {
	for size, waits := range map[int]bool{10: false, largeBody: false, largeBody + 10: true} {
		synctest.Test(t, func(t *testing.T) {
			s := &Server{large: make(chan struct{}, 1)}
			s.large <- struct{}{}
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
			<-s.large
			if n := <-read; n != int64(size) {
				t.Errorf("the route has read %d bytes of %d", n, size)
			}
		})
	}
}
