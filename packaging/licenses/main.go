// Licenses prints the licences and notices of all third-party code that a program links. It fails
// if a linked module has no licence. The arguments are the program's directory and its target:
//
//	go run -C packaging ./licenses ../cmd/foxmq linux/amd64
//
// If you copy third-party code or assets into FoxMQ, put their licence file in the same directory.
// It is then printed too.
package main

import (
	"bytes"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const introduction = `FoxMQ for %s contains the third-party software below.
To get the source code of a module, run: go mod download -json MODULE@VERSION
The source code of Go is at https://go.dev/dl/.
`

func main() {
	log.SetFlags(0)
	log.SetPrefix("licenses: ")
	if len(os.Args) != 3 {
		log.Fatal("want a program's directory and a target, such as linux/amd64")
	}

	text, err := report(os.Args[1], os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	if _, err := os.Stdout.Write(text); err != nil {
		log.Fatal(err)
	}
}

// report returns the licences for the program in dir. The text is sorted and has no local paths, so
// that builds are reproducible.
func report(dir, target string) ([]byte, error) {
	components, err := linkedComponents(dir, target)
	if err != nil {
		return nil, err
	}

	rule := strings.Repeat("=", 80)
	out := fmt.Appendf(nil, introduction, target)
	for _, name := range slices.Sorted(maps.Keys(components)) {
		c := components[name]
		files, err := c.legalFiles()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}

		for _, file := range files {
			text, err := os.ReadFile(filepath.Join(c.root, file))
			if err != nil {
				return nil, err
			}
			out = fmt.Appendf(out, "\n%s\n%s: %s\n%s\n\n", rule, name, filepath.ToSlash(file), rule)
			out = fmt.Appendf(out, "%s\n", bytes.Trim(text, "\r\n"))
		}
	}
	return out, nil
}
