//go:build profile

package main

import (
	_ "expvar" // adds /debug/vars
	"log"
	"net"
	"net/http"
	_ "net/http/pprof" // adds /debug/pprof
	"os"
	"path/filepath"
	"strconv"
)

// The program built by "make bench OF=profile" serves Go's profiles on the Unix socket
// $PPROF_DIR/PID. Other builds omit this file.
func init() {
	dir := os.Getenv("PPROF_DIR")
	if dir == "" {
		return
	}
	listener, err := net.Listen("unix", filepath.Join(dir, strconv.Itoa(os.Getpid())))
	if err != nil {
		log.Fatal("cannot serve profiles: ", err)
	}
	go func() { log.Fatal(http.Serve(listener, nil)) }()
}
