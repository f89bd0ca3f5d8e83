package listener

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// Served describes the certificates that a node shows to clients. All of it is public.
type Served struct {
	OwnAuthority bool     `json:"own_authority" jsonschema:"the node has signed a certificate itself"`
	Keys         []string `json:"keys,omitempty" jsonschema:"the SHA-256 of each public key that comes from a file"`
	Names        []string `json:"names,omitempty" jsonschema:"the host names and addresses in those certificates"`
}

// Served returns the zero value if no listener has TLS.
func (s *Set) Served() (served Served) {
	for _, c := range s.allCertificates() {
		served.OwnAuthority = served.OwnAuthority || c.config.Generated != nil

		for _, leaf := range c.loaded.Load().leaves {
			sum := sha256.Sum256(leaf.RawSubjectPublicKeyInfo)
			served.Keys = append(served.Keys, hex.EncodeToString(sum[:]))
			served.Names = append(served.Names, leaf.DNSNames...)
			for _, ip := range leaf.IPAddresses {
				served.Names = append(served.Names, ip.String())
			}
		}
	}

	slices.Sort(served.Keys)
	slices.Sort(served.Names)
	served.Names = slices.Compact(served.Names)
	served.Keys = slices.Compact(served.Keys)
	return served
}
