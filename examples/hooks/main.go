// This example is a broker whose publish hook refuses bids below 10. It listens on 127.0.0.1:1883,
// or on the address in its argument.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"

	"github.com/foxmq/foxmq"
)

func main() {
	addr := "127.0.0.1:1883"
	if len(os.Args) > 1 {
		addr = os.Args[1]
	}

	node, err := foxmq.New(foxmq.Options{
		MQTTAddr:            addr,
		AllowAnonymousLogin: true,
		Hooks:               []foxmq.Hooks{{Publish: refuseLowBids}},
	})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := node.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

func refuseLowBids(_ context.Context, from *foxmq.ClientInfo, m *foxmq.Message) error {
	if m.Topic != "bid" {
		return nil
	}

	bid, err := strconv.Atoi(string(m.Payload))
	if err != nil || bid < 10 {
		fmt.Printf("%s bids %q, which is refused\n", from.ID, m.Payload)
		return &foxmq.ReasonError{Code: 0x87} // not authorized
	}
	return nil
}
