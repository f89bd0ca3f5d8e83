// Package access finds nodes that let other clients in than the rest of the cluster does.
//
// Nodes send each other no files, only a digest of each part of their access configuration
// (parts.go). Two pure functions compare them (verdict.go). Members tell each other their digests
// (exchange.go), and only warn. A follower may refuse clients (gate.go).
//
// This catches mistakes. A captured node can report whatever it likes.
package access

import (
	"crypto/sha256"
	"strings"

	"github.com/foxmq/foxmq/internal/util/container"
)

// Part is a part of a node's access configuration.
type Part int

// The parts, in their order on the wire. Release 0.4.0 reports the first four.
const (
	Permissions Part = iota
	Rules
	RevocationLists
	BindClientIDs
	AnonymousLogin
	CertificateSettings
	CertificateAuthorities
	SameAccess
	UserNames
	SourceKinds
	PasswordHashes
	MosquittoFiles
	UnlistedNames
	MessageExpiry

	partCount
)

var parts = [partCount]struct {
	name        string
	onlyWarns   bool // no follower refuses clients over it
	onlyForbids bool // a node without it allows the most
}{
	Permissions:            {name: "permissions", onlyForbids: true},
	Rules:                  {name: "access rules"},
	RevocationLists:        {name: "revocation lists", onlyForbids: true},
	BindClientIDs:          {name: "bind-client-ids", onlyForbids: true},
	AnonymousLogin:         {name: "setting for anonymous login"},
	CertificateSettings:    {name: "client-certificate settings"},
	CertificateAuthorities: {name: "client-certificate authorities"},
	SameAccess:             {name: "same-access"},
	UserNames:              {name: "user names", onlyWarns: true},
	SourceKinds:            {name: "kinds of user sources", onlyWarns: true},
	PasswordHashes:         {name: "password hashes", onlyWarns: true},
	MosquittoFiles:         {name: "Mosquitto users or ACL", onlyWarns: true},
	UnlistedNames:          {name: "unlisted-names", onlyForbids: true},
	MessageExpiry:          {name: "message-expiry", onlyWarns: true},
}

func (p Part) String() string { return parts[p].name }

// Names lists parts for operators.
func Names(list []Part) string { return strings.Join(container.Map(list, Part.String), ", ") }

// Content is a node's access configuration. A part without an entry is not compared; a nil entry
// is empty. It must hold no secret, since any node can test guesses against the digests.
type Content map[Part][]byte

// Switches returns the content of settings that are on or off. It is empty if all are off.
func Switches(settings ...bool) (content []byte) {
	for i, on := range settings {
		if on {
			content = append(content, byte(i+1))
		}
	}
	return content
}

// Digests is a node's report: one digest for each part. It is never changed.
type Digests []byte

type digest [8]byte

var (
	empty   = digest{}
	unknown = digest{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
)

// Digests returns the report of a node with this content.
func (c Content) Digests() (all Digests) {
	for part := range partCount {
		content, known := c[part]
		d := empty
		if !known {
			d = unknown
		} else if len(content) > 0 {
			sum := sha256.Sum256(content)
			d = digest(sum[:])
		}
		all = append(all, d[:]...)
	}
	return all
}

// of returns the digest of a part, or unknown if the report is of a release that lacks the part.
func (d Digests) of(part Part) digest {
	start := int(part) * len(digest{})
	if len(d) < start+len(digest{}) {
		return unknown
	}
	return digest(d[start:])
}
