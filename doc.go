// Package foxmq is an MQTT broker to embed in a program. It runs one node, alone or in a cluster whose nodes put all messages into one
// order.
//
// A Server is the node. A Client connects the program to it, without a login or a socket:
//
//	srv, err := foxmq.New(foxmq.Options{MQTTAddr: ":1883"})
//	go srv.Run(ctx) // until ctx ends
//	c, err := srv.Client("pricing")
//
// The client publishes and subscribes. Each message has a Place: its position in the order, which is the same on every node.
//
//	sub, err := c.Subscribe(ctx, "bid/#", func(ctx context.Context, m *foxmq.Delivery) error {
//		fmt.Println(m.Index, m.Topic, string(m.Payload))
//		return nil
//	})
//	at, err := c.Publish(ctx, foxmq.Message{Topic: "bid/7", Payload: []byte("100")})
//
// Client.Send publishes without waiting. A Durable subscription resumes where it stopped, after any restart and on any node.
// Client.Request waits for a reply. All of this works with MQTT clients outside the program, too. Hooks let the program decide who may
// connect and what may be published. Package foxmqtest runs nodes in tests.
//
// # Agreement
//
// Message.If publishes a message only if a condition holds, and Message.Delay publishes it later. Client.Get reads a retained message,
// and Client.Update changes it without losing another program's change. Client.Claim takes a lock or elects a leader.
//
// # Stability
//
// The exported API is stable: a program that compiles against one version compiles against every later one, and behaves the same.
// Structs may get more fields, so name the fields in literals. Functions may get more options.
package foxmq
