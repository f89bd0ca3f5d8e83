package admin

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// MaxFileNames is how many files a request for /v1/files may name.
const MaxFileNames = 1000

// FilesWait is how long /v1/files waits for the node to read a file that has just changed.
const FilesWait = 3 * files.PollInterval

// Configured is what a node runs with.
type Configured struct {
	Dir          string                       // the configuration directory; "": none
	DataDir      string                       // may be within it
	Token        string                       // the node's own admin token
	Readings     []files.Reading              // of the files that it reloads; several parts may read one file
	Certificates map[string]*x509.Certificate // those that it serves, by file
	Unapplied    []string                     // the settings whose new values need a restart
}

// FileState says whether a node runs with what a file has on its disk.
type FileState string

// The states of a file.
const (
	FileInForce   FileState = "in_force"
	FilePending   FileState = "pending"   // the node has not read it since it changed
	FileRefused   FileState = "refused"   // it is wrong or gone, and its old content stays in force
	FileUnwatched FileState = "unwatched" // the node reads it at most when it starts or needs it
)

// FileList is the answer to GET /v1/files.
type FileList struct {
	Files         []File        `json:"files" jsonschema:"the files that the node reloads, and those that the request names"`
	Certificates  []Certificate `json:"certificates" jsonschema:"those from files that the node serves now"`
	RestartNeeded []string      `json:"restart_needed" jsonschema:"the settings of foxmq.toml whose new values are not in force yet"`
}

// File is a configuration file of a node.
type File struct {
	Name        string    `json:"name" jsonschema:"its path within the configuration directory, or else an absolute path"`
	Fingerprint string    `json:"fingerprint,omitzero" jsonschema:"of the file on disk, unless it is missing or unreadable: the HMAC-SHA256 of its SHA-256 in hexadecimal, keyed with the node's own admin token"`
	State       FileState `json:"state" jsonschema:"in_force; pending: not read since it changed; refused: its old content stays in force; unwatched: the node does not reload it"`
	Cause       string    `json:"cause,omitzero" jsonschema:"why it was refused"`
}

// Certificate is a certificate that a node serves.
type Certificate struct {
	File    string    `json:"file"`
	SHA256  string    `json:"sha256"`
	Expires time.Time `json:"expires"`
}

// DescribeCertificate returns the entry of a FileList for a certificate.
func DescribeCertificate(file string, cert *x509.Certificate) Certificate {
	return Certificate{File: file, SHA256: string(files.DigestOf(cert.Raw)), Expires: cert.NotAfter}
}

// FileFingerprint returns the fingerprint of a file on the node that has this token as its own. A
// plain digest would let its reader test guesses of the passwords in the file. Only the holder of
// that token can, since it is the one secret that a site shares with each of its hosts.
func FileFingerprint(token string, digest files.Digest) string {
	if digest == "" {
		return ""
	}
	mac := hmac.New(sha256.New, []byte(token))
	mac.Write([]byte(digest))
	return hex.EncodeToString(mac.Sum(nil))
}

type filesQuery struct {
	Also string `query:"also" jsonschema:"further files within the configuration directory, one path a line"`
}

func (q *filesQuery) names() []string {
	return strings.FieldsFunc(q.Also, func(r rune) bool { return r == '\n' })
}

// Check refuses paths that lead out of the configuration directory, or to the data within it: that is
// large, and Windows cannot remove a file while it is read.
func (q *filesQuery) Check() error {
	names := q.names()
	if len(names) > MaxFileNames {
		return fmt.Errorf("also: want at most %d files", MaxFileNames)
	}
	for _, name := range names {
		if !filepath.IsLocal(filepath.FromSlash(name)) {
			return fmt.Errorf("also: %.80q is not a path within the configuration directory", name)
		}
		if top, _, _ := strings.Cut(filepath.ToSlash(filepath.Clean(name)), "/"); top == "data" {
			return fmt.Errorf("also: %.80q is data, not configuration", name)
		}
	}
	return nil
}

func (s *Server) fileRoutes() []route {
	return routesIf(s.cfg.Configured != nil, operation("GET /v1/files", tokens.Administrator,
		"The configuration files and certificates with which this node runs", s.listFiles))
}

// listFiles gives the node time to read what was copied a moment ago. It reloads nothing itself.
func (s *Server) listFiles(ctx context.Context, q *filesQuery) (FileList, error) {
	configured := s.cfg.Configured()
	if i := slices.IndexFunc(q.names(), configured.isData); i >= 0 {
		return FileList{}, badRequest("also: %.80q is data, not configuration", q.names()[i])
	}

	ctx, cancel := context.WithTimeout(ctx, FilesWait)
	defer cancel()

	for {
		now := s.cfg.Configured()
		list := now.list(q.names())
		pending := slices.ContainsFunc(list.Files, func(f File) bool { return f.State == FilePending })
		if !pending || !pace.Sleep(ctx, files.PollInterval/4) {
			return list, nil
		}
	}
}

// isData reports whether a name leads into the data directory, unless that has the configuration too.
func (c *Configured) isData(name string) bool {
	return c.DataDir != "" && files.Within(filepath.Join(c.Dir, name), c.DataDir) && !files.Within(c.Dir, c.DataDir)
}

func (c *Configured) list(also []string) FileList {
	byPath := map[string][]files.Reading{}
	for _, name := range also {
		if c.Dir != "" {
			byPath[absolute(filepath.Join(c.Dir, filepath.FromSlash(name)))] = nil
		}
	}
	for _, r := range c.Readings {
		if r.File != "" {
			path := absolute(r.File)
			byPath[path] = append(byPath[path], r)
		}
	}

	list := FileList{Files: []File{}, Certificates: []Certificate{}, RestartNeeded: append([]string{}, c.Unapplied...)}
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		list.Files = append(list.Files, c.describe(path, byPath[path]))
	}
	for _, path := range slices.Sorted(maps.Keys(c.Certificates)) {
		list.Certificates = append(list.Certificates, DescribeCertificate(c.nameOf(path), c.Certificates[path]))
	}
	return list
}

// describe compares a file on disk with what each part of the node has read.
func (c *Configured) describe(path string, readings []files.Reading) File {
	onDisk := files.Look(path).Digest
	f := File{Name: c.nameOf(path), Fingerprint: FileFingerprint(c.Token, onDisk), State: FileInForce}

	refused := slices.IndexFunc(readings, func(r files.Reading) bool { return r.Refusal != nil })
	switch {
	case len(readings) == 0:
		f.State = FileUnwatched
	case slices.ContainsFunc(readings, func(r files.Reading) bool { return r.Digest != onDisk }):
		f.State = FilePending
	case refused >= 0:
		f.State = FileRefused
		f.Cause = causeOf(readings[refused].Refusal)
	}
	return f
}

// causeOf returns why a file was refused. A mistake in TOML may quote a secret, so only its line is told.
func causeOf(err error) string {
	mistake, ok := errors.AsType[*tomlfile.Error](err)
	switch {
	case !ok:
		return err.Error()
	case mistake.Line == 0:
		return "it has a mistake, which the node's log names"
	}
	return fmt.Sprintf("line %d has a mistake, which the node's log names", mistake.Line)
}

func (c *Configured) nameOf(path string) string {
	path = absolute(path)
	if name, err := filepath.Rel(absolute(c.Dir), path); c.Dir != "" && err == nil && filepath.IsLocal(name) {
		return filepath.ToSlash(name)
	}
	return path
}

func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path // the working directory is gone
}
