package stored

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

// report is what the nodes said last before they were killed.
type report struct {
	Stream cluster.Mark
	Bans   string // as the admin listener lists them

	// From level 6 on.
	Pages   map[string]json.RawMessage `json:",omitempty"` // answers of the API, by path
	Receipt json.RawMessage            `json:",omitempty"` // what foxmq receipt verify printed

	// From level 7 on.
	Version string `json:",omitempty"` // of the retained task
}

// reportFile is the file of an archive that holds it.
const reportFile = "report.json"

// pack writes an archive of a configuration directory with the data in it.
func pack(t *testing.T, file, dir string, r report) {
	t.Helper()
	said, err := json.Marshal(r)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, reportFile), said, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	out, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	packed, _ := gzip.NewWriterLevel(out, gzip.BestCompression)
	files := tar.NewWriter(packed)
	if err := errors.Join(files.AddFS(os.DirFS(dir)), files.Close(), packed.Close(), out.Close()); err != nil {
		t.Fatal(err)
	}
}

// unpack copies an archive's directory for this test.
func unpack(t *testing.T, file string) (dir string, r report) {
	t.Helper()
	in, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	unpacked, err := gzip.NewReader(in)
	if err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	for files := tar.NewReader(unpacked); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = extract(filepath.Join(dir, filepath.FromSlash(header.Name)), header.FileInfo().IsDir(), files)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	said, err := os.ReadFile(filepath.Join(dir, reportFile))
	if err == nil {
		err = json.Unmarshal(said, &r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir, r
}

func extract(path string, isDir bool, content io.Reader) error {
	if isDir {
		return os.MkdirAll(path, 0o700)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_EXCL, fs.FileMode(0o600))
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}
