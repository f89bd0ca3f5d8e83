// This example bids for task 7 with Eclipse Paho alone. It shows what FoxMQ's own client does for
// examples/swarm: it tries the nodes in turn, and learns of its win even if an answer is lost.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
)

// patience is how long a node may take. One that is cut off accepts clients, but answers no bid.
const patience = 5 * time.Second

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: paho NAME HOST:PORT,HOST:PORT,...")
	}

	// For two minutes, the cluster answers all attempts with this ID as it has answered the first.
	id := rand.Text()
	for server := range strings.SplitSeq(os.Args[2], ",") {
		outcome, err := bid(server, os.Args[1], id)
		if err == nil {
			fmt.Println(outcome, "task 7")
			return
		}
		log.Printf("%s: %v", server, err)
	}
	log.Fatal("no node has decided the bid, so its outcome is unknown")
}

// bid makes one attempt, with a new client, so that the library sends nothing again by itself.
func bid(server, name, id string) (outcome string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	socket, err := new(net.Dialer).DialContext(ctx, "tcp", server)
	if err != nil {
		return "", err
	}
	defer socket.Close()

	client := paho.NewClient(paho.ClientConfig{Conn: packets.NewThreadSafeConn(socket)})
	if err := logIn(ctx, client, name); err != nil {
		return "", err
	}

	ack, err := client.Publish(ctx, &paho.Publish{
		Topic:      "$foxmq/first/task/7/winner",
		Payload:    []byte(name),
		QoS:        1,
		Properties: &paho.PublishProperties{User: paho.UserProperties{{Key: "foxmq-once", Value: id}}},
	})
	switch {
	case err == nil:
		return "won", nil
	case ack != nil && ack.Properties.User.Get("foxmq-failed") != "":
		return "lost", nil
	}
	return "", err
}

func logIn(ctx context.Context, client *paho.Client, name string) error {
	password := os.Getenv("FOXMQ_PASSWORD")
	ack, err := client.Connect(ctx, &paho.Connect{
		ClientID:     name,
		Username:     name,
		UsernameFlag: password != "",
		Password:     []byte(password),
		PasswordFlag: password != "",
		CleanStart:   true,
		KeepAlive:    5,

		// Without this, an acknowledgement does not say that a condition has failed.
		Properties: &paho.ConnectProperties{RequestProblemInfo: true},
	})
	if err == nil && ack.Properties.User.Get("foxmq-level") == "" {
		return errors.New("the server would ignore conditions; it needs FoxMQ 0.3.0 or later")
	}
	return err
}
