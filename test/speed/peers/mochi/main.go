// Command mochi runs the Mochi broker with queues that are long enough for the benchmark's loads.
// Mochi's own command has no flags for them.
package main

import (
	"errors"
	"flag"
	"log"
	"math"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"
	"github.com/mochi-mqtt/server/v2/listeners"
)

func main() {
	addr := flag.String("addr", "127.0.0.1:1883", "`host:port` to listen on")
	flag.Parse()
	limits := mochi.NewDefaultServerCapabilities()
	limits.MaximumClientWritesPending = 16_384 // no benchmark has more than 10,000 messages in flight to one client
	limits.MaximumInflight = math.MaxUint16
	server := mochi.New(&mochi.Options{Capabilities: limits})
	err := errors.Join(
		server.AddHook(new(auth.AllowHook), nil),
		server.AddListener(listeners.NewTCP(listeners.Config{ID: "tcp", Address: *addr})),
		server.Serve(),
	)
	if err != nil {
		log.Fatal(err)
	}
	select {}
}
