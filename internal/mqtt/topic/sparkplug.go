package topic

import (
	"math"
	"strings"
)

// CertificatePrefix comes before the topic of a birth message of Sparkplug B, for the copy that an
// aware broker retains.
const CertificatePrefix = "$sparkplug/certificates/"

// IsBirth reports whether a valid name is spBv1.0/GROUP/NBIRTH/NODE or
// spBv1.0/GROUP/DBIRTH/NODE/DEVICE, and has room for the prefix.
func IsBirth(name string) bool {
	rest, ok := strings.CutPrefix(name, "spBv1.0/")
	if !ok || len(CertificatePrefix)+len(name) > math.MaxUint16 {
		return false
	}
	if strings.Contains(name, "//") || strings.HasSuffix(name, "/") { // an empty level
		return false
	}

	_, rest, _ = strings.Cut(rest, "/")
	levels := strings.Count(rest, "/")
	return strings.HasPrefix(rest, "NBIRTH/") && levels == 1 || strings.HasPrefix(rest, "DBIRTH/") && levels == 2
}

// Births turns a name or filter that matches certificates into one that matches their births. A
// prefix such as $share/GROUP/ stays. For any other name or filter it returns "".
func Births(filter string) string {
	group := "" // found by its position, since a client may name its group $sparkplug
	if parts := strings.SplitAfterN(filter, "/", 3); parts[0] == SharePrefix || parts[0] == QueuePrefix {
		group = parts[0] + parts[1]
	}

	levels, ok := strings.CutPrefix(filter[len(group):], "$sparkplug/")
	second, births, _ := strings.Cut(levels, "/")
	switch {
	case !ok, second != "#" && second != "+" && second != "certificates":
	case second == "#" || births == "#":
		return group + "spBv1.0/#"
	case births != "":
		return group + births
	}
	return ""
}
