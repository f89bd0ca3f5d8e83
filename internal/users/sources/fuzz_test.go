package sources

import (
	"net/url"
	"strings"
	"testing"
)

// FuzzReply checks that only "allow" admits a client, and that neither an expiry nor a form's access list is overlooked.
func FuzzReply(f *testing.F) {
	f.Add(jsonType, `{"result":"allow","expire_at":1900000000000,"is_superuser":"0","acl":{"pub":["a/${clientid}"],"all":[]}}`)
	f.Add(jsonType, `{"result":"allow","acl":[{"permission":"deny","topics":["$share/g/${zone}"],"ipaddr":"::/0","username_re":"^a"}]}`)
	f.Add(jsonType+"; charset=utf-8", `{"result":"deny"}`)
	f.Add(formType, "result=allow&expire_at=-1&is_superuser=true\n")
	f.Add(formType, "result=allow&acl%5B0%5D%5Bpermission%5D=deny&acl[0][topic]=a") // as PHP writes a list
	f.Fuzz(func(t *testing.T, contentType, body string) {
		r, err := readReply(contentType, []byte(body))
		if err != nil {
			return
		}
		g, err := r.grant(alice("p"))
		if err != nil {
			return
		}
		if r.Result != "allow" || g.Expires.IsZero() != (r.ExpireAt == nil) || g.Expires.Unix() > lastSecond {
			t.Errorf("%+v grants %+v", r, g)
		}
		form, _ := url.ParseQuery(body)
		for key := range form {
			if name, _, _ := strings.Cut(key, "["); name == "acl" && mediaType(contentType) == formType {
				t.Errorf("%s is ignored", key)
			}
		}
	})
}
