// Package client is the Go client of FoxMQ, an MQTT broker whose nodes put all messages into one
// order. It links nothing of the broker; to run a node in your program, use
// [github.com/foxmq/foxmq].
//
// [Dial] connects to a cluster, and fails over between its servers until the client is closed:
//
//	c, err := client.Dial(ctx, client.DialOptions{Servers: []string{"mqtt://a:1883", "mqtt://b:1883"}})
//
// # Publishing and subscribing
//
// Each message has a [Place]: its position in the order, which is the same on every node.
//
//	sub, err := c.Subscribe(ctx, "bid/#", func(ctx context.Context, m *client.Delivery) error {
//		fmt.Println(m.Index, m.Topic, string(m.Payload))
//		return nil
//	})
//	at, err := c.Publish(ctx, client.Message{Topic: "bid/7", Payload: []byte("100"), QoS: 1})
//
// [Client.Send] publishes without waiting, and [Client.Request] waits for a reply. A [Durable]
// subscription resumes where it stopped, after any restart and on any node. [From] begins one in the
// past. The other side may be any MQTT client.
//
// # Agreement
//
// A [Message] can have a condition, such as [IfAbsent], or a delay. [Client.Get] reads a retained
// message, and [Client.Update] changes it without losing another program's change.
// [Client.PublishAll] publishes several messages or none. [Client.Receipt] returns a proof of a
// message's position, which [VerifyReceipt] checks.
//
// # Agents
//
// These calls keep their promises across a failover:
//
//   - [Client.First] decides who wins a task.
//   - [Client.Transact] changes several values together.
//   - [Client.List] reads the values of a filter, and [Client.Watch] follows them.
//   - [Client.Own] keeps a value for as long as the program is connected, and
//     [Client.OwnFirst] a won bid.
//   - [Client.Hold] and [Client.Claim] take a lock or elect a leader.
//   - [Client.Work] takes jobs from a queue.
//
// # Errors
//
// After a [*ReasonError] or a [*ConflictError], the call has had no effect. After [ErrUncertain],
// the message may or may not be ordered.
//
// # Other languages
//
// FoxMQ's clients for Python and JavaScript have the same calls. The table in
// docs/reference/clients.md#differences says how they differ.
//
// # Stability
//
// The exported API is stable: a program that compiles against one version compiles against every
// later one, and behaves the same. Structs may get more fields, so name the fields in literals.
// Package foxmq has the same types and errors under the same names, so the two can be mixed.
package client
