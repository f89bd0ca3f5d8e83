// This example runs four nodes in one process. The clients of all nodes see all bids in the
// same order.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/foxmq/foxmq"
)

func main() {
	ctx := context.Background()
	options, err := foxmq.LocalCluster(must(os.MkdirTemp("", "bids")), 4)
	check(err)

	clients := make([]*foxmq.Client, len(options))
	for i, o := range options {
		node := must(foxmq.New(o))
		go func() { check(node.Run(ctx)) }()
		clients[i] = must(node.Client("bidder"))
	}

	seen := make(chan string)
	for i, c := range clients {
		must(c.Subscribe(ctx, "bid", func(_ context.Context, m *foxmq.Delivery) error {
			seen <- fmt.Sprintf("node %d: message %d is %s", i, m.Index, m.Payload)
			return nil
		}))
	}

	// All clients bid at once, and the cluster decides the order.
	for i, c := range clients {
		go func() {
			must(c.Publish(ctx, foxmq.Message{Topic: "bid", Payload: fmt.Append(nil, "the bid of node ", i)}))
		}()
	}

	for range len(clients) * len(clients) {
		fmt.Println(<-seen)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
