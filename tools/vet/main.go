// Vet checks types and runs the analyzers of go vet, but works from source alone. The go command
// would first compile all dependencies, which takes minutes for each GOOS and GOARCH.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"
	"golang.org/x/tools/go/analysis/suite/vet"
)

func main() { multichecker.Main(vet.Suite...) }
