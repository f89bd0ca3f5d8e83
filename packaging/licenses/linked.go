package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// listedPackage and listedModule are parts of the output of go list.
type listedPackage struct {
	Dir        string
	Module     *listedModule // nil in the standard library
	EmbedFiles []string
}

type listedModule struct {
	Path, Version, Dir string
	Main               bool
	Replace            *listedModule
}

// name returns where the module's source comes from, which may be a fork.
func (m *listedModule) name() string {
	switch {
	case m.Main:
		return m.Path
	case m.Replace != nil && m.Replace.Version != "":
		return m.Replace.name()
	default:
		return m.Path + "@" + m.Version
	}
}

// linkedComponents returns the components of the program in dir, by name.
func linkedComponents(dir, target string) (map[string]*component, error) {
	env, err := runGo(dir, target, "env", "GOROOT", "GOVERSION")
	if err != nil {
		return nil, err
	}
	goRoot, goVersion, _ := strings.Cut(strings.TrimSpace(string(env)), "\n")
	standard := &listedModule{Path: "Go", Version: goVersion, Dir: goRoot}

	list, err := runGo(dir, target, "list", "-deps", "-json=Dir,Module,EmbedFiles", ".")
	if err != nil {
		return nil, err
	}

	components := map[string]*component{}
	for decoder := json.NewDecoder(bytes.NewReader(list)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}

		module := cmp.Or(p.Module, standard)
		name := module.name()
		relative, err := filepath.Rel(module.Dir, p.Dir)
		if err != nil {
			return nil, fmt.Errorf("%s is not in the module cache; build without a vendor directory", name)
		}

		c := components[name]
		if c == nil {
			c = &component{root: module.Dir, own: module.Main, standard: module == standard}
			components[name] = c
		}
		c.use(relative)
		for _, file := range p.EmbedFiles {
			c.use(filepath.Join(relative, filepath.Dir(file)))
		}
	}
	return components, nil
}

// runGo runs the go command with the settings of a release build, and returns its output.
func runGo(dir, target string, args ...string) ([]byte, error) {
	goos, goarch, _ := strings.Cut(target, "/")
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
	cmd.Stderr = os.Stderr

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", args[0], err)
	}
	return out, nil
}
