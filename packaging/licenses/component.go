package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

var (
	licenseName = regexp.MustCompile(`(?i)(^|[-_.])((un)?licen[cs]es?|copying)($|[-_.])`)
	noticeName  = regexp.MustCompile(`(?i)(^|[-_.])(notices?|patents|copyright)($|[-_.])`)

	// sourceName excludes files such as notice.go and check_license.sh.
	sourceName = regexp.MustCompile(`^\.|\.(go|s|sh|py|js|css|html|json|ya?ml)$`)
)

// A component is a module, or Go's standard library with the runtime.
type component struct {
	root     string
	own      bool     // it is the program's module, whose licence is shipped as a separate file
	standard bool     // it is the standard library
	subdirs  []string // relative to root; their licences apply to something in the program
}

// use records that the program contains files of dir. The licences of its parents apply too.
func (c *component) use(dir string) {
	for dir != "." && !slices.Contains(c.subdirs, dir) {
		c.subdirs = append(c.subdirs, dir)
		dir = filepath.Dir(dir)
	}
}

// legalFiles returns the licences and notices that apply to the program, relative to the root.
func (c *component) legalFiles() ([]string, error) {
	files, err := c.topFiles()
	if err != nil {
		return nil, err
	}

	slices.Sort(c.subdirs)
	for _, dir := range c.subdirs {
		nested, err := c.legalFilesIn(dir)
		if err != nil {
			return nil, err
		}
		files = append(files, nested...)
	}
	return files, nil
}

// topFiles returns the licences and notices of the whole component. It fails without a licence.
func (c *component) topFiles() ([]string, error) {
	if c.own {
		return nil, nil
	}

	dirs := []string{"."}
	remedy := "use a version that has one, or drop the module"
	if c.standard {
		// Some distributions move Go's licence out of GOROOT. Its own modules have the same text.
		dirs = append(dirs, "src/vendor/golang.org/x/crypto")
		remedy = "build with a Go from https://go.dev/dl/"
	}

	isLicense := func(file string) bool { return licenseName.MatchString(filepath.Base(file)) }
	for _, dir := range dirs {
		files, err := c.legalFilesIn(dir)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(files, isLicense) {
			return files, nil
		}
	}
	return nil, fmt.Errorf("no LICENSE or COPYING file in %s; %s", c.root, remedy)
}

func (c *component) legalFilesIn(dir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(c.root, dir))
	if err != nil {
		return nil, err
	}

	var files []string
	for _, entry := range entries {
		name := entry.Name()
		isLegal := licenseName.MatchString(name) || noticeName.MatchString(name)
		if isLegal && !entry.IsDir() && !sourceName.MatchString(name) {
			files = append(files, filepath.Join(dir, name))
		}
	}
	return files, nil
}
