package topic

import "testing"

func TestBirths(t *testing.T) {
	for filter, want := range map[string]string{
		"$sparkplug/certificates/spBv1.0/g/NBIRTH/e": "spBv1.0/g/NBIRTH/e",
		"$sparkplug/certificates/#":                  "spBv1.0/#",
		"$share/g/$sparkplug/#":                      "$share/g/spBv1.0/#",
		"$queue/q/$sparkplug/+/+/g/#":                "$queue/q/+/g/#",
		"$sparkplug/certificates":                    "",
		"$sparkplug/other/a":                         "",
		"a/b/$sparkplug/#":                           "",
	} {
		if got := Births(filter); got != want {
			t.Errorf("%s gives %q, want %q", filter, got, want)
		}
	}
}
