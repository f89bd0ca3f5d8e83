// Two bidders on different nodes both claim to have bid first. After the cluster has stopped, an
// arbiter decides the dispute from only their receipts and the address book.
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/foxmq/foxmq"
)

const lot = "auction/lot-7"

func main() {
	dir := must(os.MkdirTemp("", "auction"))
	receipts := auction(dir, "alice bids 100", "bob bids 100")
	book := must(os.ReadFile(filepath.Join(dir, "address-book.toml")))
	check(os.RemoveAll(dir))

	forged := bytes.Replace(receipts[1], []byte("bids 100"), []byte("bids 900"), 1)
	findWinner(book, append(receipts, forged))
}

// auction runs four nodes, publishes the bids at once on different ones, and returns
// their receipts.
func auction(dir string, bids ...string) [][]byte {
	ctx, stop := context.WithCancel(context.Background())
	var nodes, bidders sync.WaitGroup
	defer nodes.Wait()
	defer stop()

	receipts := make([][]byte, len(bids))
	for i, options := range must(foxmq.LocalCluster(dir, 4)) {
		options.KeepStream = "1h"
		node := must(foxmq.New(options))
		nodes.Go(func() { check(node.Run(ctx)) })
		if i >= len(bids) {
			continue
		}

		bidders.Go(func() {
			check(node.Ready(ctx))
			bidder := must(node.Client("bidder"))
			awaitReceipts(ctx, bidder)
			place := must(bidder.Publish(ctx, foxmq.Message{Topic: lot, Payload: []byte(bids[i]), QoS: 2}))
			receipts[i] = must(bidder.Receipt(ctx, place))
		})
	}

	bidders.Wait()
	return receipts
}

// awaitReceipts waits until the cluster issues receipts. A new cluster starts to do so shortly
// after all nodes have connected.
func awaitReceipts(ctx context.Context, c *foxmq.Client) {
	begun := time.Now()
	for {
		place := must(c.Publish(ctx, foxmq.Message{Topic: "auction/hello"}))
		_, err := c.Receipt(ctx, place)
		if err == nil || time.Since(begun) > time.Minute {
			check(err)
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// findWinner prints the earliest bid on the auction lot that has a valid receipt.
func findWinner(book []byte, receipts [][]byte) {
	var first *foxmq.Receipt
	for _, encoded := range receipts {
		r, err := foxmq.VerifyReceipt(encoded, book, nil)
		if err != nil {
			fmt.Println("rejected:", err)
			continue
		}
		fmt.Printf("proven in %d bytes: %q has index %d, signed by members %v\n",
			len(encoded), r.Payload, r.Index, r.Signers)

		if r.Topic == lot && (first == nil || before(r.Place, first.Place)) {
			first = r
		}
	}

	if first != nil {
		fmt.Printf("first: %q\n", first.Payload)
	}
}

// before reports whether a comes before b in the order.
func before(a, b foxmq.Place) bool {
	return a.Index < b.Index || a.Index == b.Index && a.Number < b.Number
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
