package topic

import "testing"

func TestBirths(t *testing.T) {
	for filter, want := range map[string]string{
		"$sparkplug/certificates/spBv1.0/g/NBIRTH/e": "spBv1.0/g/NBIRTH/e",
		"$sparkplug/certificates/#":                  "spBv1.0/#",
		"$share/g/$sparkplug/#":                      "$share/g/spBv1.0/#",
		"$queue/q/$sparkplug/+/+/g/#":                "$queue/q/+/g/#",
		"$sparkplug/certificates":                    "",
		"$queue/$sparkplug/$sparkplug/#":             "$queue/$sparkplug/spBv1.0/#",
		"$sparkplug/other/a":                         "",
		"a/b/$sparkplug/#":                           "",
	} {
		if got := Births(filter); got != want {
			t.Errorf("%s gives %q, want %q", filter, got, want)
		}
	}
}

// FuzzBirths checks that no filter reaches a certificate without naming its birth, whose
// permissions apply too.
func FuzzBirths(f *testing.F) {
	f.Add("$sparkplug/#", "spBv1.0/g/NBIRTH/e")
	f.Add("$share/g/$sparkplug/+/+/g/#", "spBv1.0/g/DBIRTH/e/d")
	f.Add("$share/$sparkplug/$sparkplug/#", "spBv1.0/g/NBIRTH/e")
	f.Add("$share/my$sparkplug/$sparkplug/certificates/#", "spBv1.0/g/NBIRTH/e")
	f.Fuzz(func(t *testing.T, filter, birth string) {
		group, levels, ok := Parse(filter)
		if !ok || !ValidName(birth) || !IsBirth(birth) || !Match(levels, CertificatePrefix+birth) {
			return
		}
		if same, births, ok := Parse(Births(filter)); !ok || same != group || !Match(births, birth) {
			t.Errorf("the births of %q are %q", filter, Births(filter))
		}
	})
}
