package admin

import (
	"bufio"
	"bytes"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// FuzzRequest checks that an accepted message is valid MQTT: all callers share one connection,
// which the broker would otherwise close. It also checks that parameters and quotas stay within
// their bounds.
func FuzzRequest(f *testing.F) {
	f.Add("limit=9&latest=true",
		`[{"topic":"a","payload":"/w==","payload_encoding":"base64","qos":2,"if":["absent","4.1 b"],"once":"id"}]`)
	f.Add("",
		`[{"topic":"$foxmq/delay/5/a","timer":"n"},{"topic":"a","delay":"90s","at":"2026-01-02T15:04:05Z","cancel":"n"}]`)
	f.Add("",
		`[{"topic":"a","properties":{"payload_format_indicator":1,"response_topic":"r","user_properties":{"a":"b"}}}]`)
	f.Add("", `[{"topic":"$foxmq/refused/b/1"}]`)
	f.Add("", "64MiB")
	f.Fuzz(func(t *testing.T, query, body string) {
		if n, err := (Pool{Bytes: true}).ParseQuota(body); err == nil && body != "none" {
			if again, err := (Pool{}).ParseQuota(strconv.FormatInt(n, 10)); err != nil || again != n {
				t.Errorf("the quota %d is read back as %d, %v", n, again, err)
			}
		}
		var in struct {
			bulk
			Limit  int   `query:"limit" default:"1" from:"1" to:"9"`
			Latest *bool `query:"latest"`
		}
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
		r.URL.RawQuery = query
		if readRequest(httptest.NewRecorder(), r, &in) != nil {
			return
		}
		if in.Limit < 1 || in.Limit > 9 {
			t.Errorf("the limit is %d", in.Limit)
		}
		for i := range in.Body {
			p, err := in.Body[i].packet()
			if err != nil {
				continue
			}
			p.PacketID = 1
			_, err = mqtt.NewReader(bufio.NewReader(bytes.NewReader(p.Append(nil, mqtt.V5))), mqtt.V5, 1<<25).Next()
			if err != nil || strings.HasPrefix(p.Topic, topic.ProgramPrefix) && !topic.IsForm(p.Topic) {
				t.Errorf("%+v is accepted; decoding gives %v", p, err)
			}
		}
	})
}
