package topic

import (
	"math"
	"strings"
)

// CertificatePrefix comes before the topic of a birth message of Sparkplug B, for the copy that an aware broker retains.
const CertificatePrefix = "$sparkplug/certificates/"

// IsBirth reports whether a valid name is spBv1.0/GROUP/NBIRTH/NODE or spBv1.0/GROUP/DBIRTH/NODE/DEVICE, and has room for the prefix.
func IsBirth(name string) bool {
	rest, ok := strings.CutPrefix(name, "spBv1.0/")
	if !ok || len(CertificatePrefix)+len(name) > math.MaxUint16 || strings.Contains(name, "//") || strings.HasSuffix(name, "/") {
		return false
	}
	_, rest, _ = strings.Cut(rest, "/")
	levels := strings.Count(rest, "/")
	return strings.HasPrefix(rest, "NBIRTH/") && levels == 1 || strings.HasPrefix(rest, "DBIRTH/") && levels == 2
}
