package deploy

import (
	"bytes"
	"debug/elf"
	"fmt"
	"os"
	"slices"

	"github.com/foxmq/foxmq/internal/util/hint"
)

// maxRelease is many times the size of today's program.
const maxRelease = 512 << 20

// releaseKind is the form in which a release comes. The bootstrap script knows these names.
type releaseKind string

const (
	kindDeb     releaseKind = "deb"
	kindRPM     releaseKind = "rpm"
	kindProgram releaseKind = "program"
)

// Release is the package or program that an upgrade installs.
type Release struct {
	kind releaseKind
	data []byte
}

// ReadRelease reads a .deb, an .rpm or a program for Linux. The file's name does not matter.
func ReadRelease(path string) (*Release, error) {
	const remedy = "name a release's .deb or .rpm, or its program for Linux"
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, hint.With(err, remedy)
	case !info.Mode().IsRegular():
		return nil, hint.With(fmt.Errorf("%s is no regular file", path), remedy)
	case info.Size() > maxRelease:
		return nil, hint.With(fmt.Errorf("%s is larger than %d MiB", path, maxRelease>>20), remedy)
	}

	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	begins := func(magic string) bool { return bytes.HasPrefix(data, []byte(magic)) }
	switch {
	case begins("!<arch>\ndebian-binary"):
		return &Release{kindDeb, data}, nil
	case begins("\xed\xab\xee\xdb"):
		return &Release{kindRPM, data}, nil
	case begins("\x7fELF") && isCutOff(data):
		return nil, hint.With(fmt.Errorf("%s is damaged, or lacks its end", path), "copy or download it again")
	case begins("\x7fELF"), begins("#!"):
		return &Release{kindProgram, data}, nil
	case begins("\x1f\x8b"), begins("PK"):
		return nil, hint.With(fmt.Errorf("%s is an archive", path), "unpack it, and name the program in it")
	case begins("\xcf\xfa\xed\xfe"), begins("\xca\xfe\xba\xbe"), begins("MZ"):
		return nil, hint.With(fmt.Errorf("%s is a program for macOS or Windows", path), remedy)
	}
	return nil, hint.With(fmt.Errorf("%s is neither a package nor a program", path), remedy)
}

// isCutOff reports whether a program lacks a part that its headers name. It may start all the same.
func isCutOff(program []byte) bool {
	f, err := elf.NewFile(bytes.NewReader(program))
	return err != nil || slices.ContainsFunc(f.Sections, func(s *elf.Section) bool {
		return s.Type != elf.SHT_NOBITS && s.Offset+s.FileSize > uint64(len(program))
	})
}
