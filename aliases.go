package foxmq

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/client"
)

// This file repeats the API of package client, so that a program that embeds a node needs only one
// import. The errors are in errors.go.

// Client publishes and subscribes. Server.Client and Dial return one. See [client.Client].
type Client = client.Client

// DialOptions say which cluster Dial connects to, and as whom. See [client.DialOptions].
type DialOptions = client.DialOptions

// Message is an MQTT message. See [client.Message].
type Message = client.Message

// Property is an MQTT user property. See [client.Property].
type Property = client.Property

// Place is the position of a message in the order. See [client.Place].
type Place = client.Place

// Pending is a message that the cluster may not have ordered yet. See [client.Pending].
type Pending = client.Pending

// Atomic is a group of messages that are published together. See [client.Atomic].
type Atomic = client.Atomic

// Subscription is a subscription of a Client. See [client.Subscription].
type Subscription = client.Subscription

// SubscribeOption changes how a Client subscribes. See [client.SubscribeOption].
type SubscribeOption = client.SubscribeOption

// Handler receives the messages of a subscription. See [client.Handler].
type Handler = client.Handler

// Delivery is a message for a Handler. See [client.Delivery].
type Delivery = client.Delivery

// Sender names the publisher of a message. See [client.Sender].
type Sender = client.Sender

// Condition is a test that decides whether a message is published. See [client.Condition].
type Condition = client.Condition

// Retained is the message that is retained on a topic. See [client.Retained].
type Retained = client.Retained

// Claim is a name that this program holds, such as a lock. See [client.Claim].
type Claim = client.Claim

// Tx is one attempt of Client.Transact. See [client.Tx].
type Tx = client.Tx

// Bid is a won bid that lasts while its client is connected. See [client.Bid].
type Bid = client.Bid

// Owned is a retained message that lasts while its client is connected. See [client.Owned].
type Owned = client.Owned

// Watcher follows the retained messages that match a filter. See [client.Watcher].
type Watcher = client.Watcher

// Change is what a Watcher reports. See [client.Change].
type Change = client.Change

// Receipt holds the facts that a valid receipt proves. See [client.Receipt].
type Receipt = client.Receipt

// ReasonError is a refusal with its MQTT 5 reason code. See [client.ReasonError].
type ReasonError = client.ReasonError

// ConflictError says that a message's condition did not hold. See [client.ConflictError].
type ConflictError = client.ConflictError

// GapError says that messages are missing from the node's history. See [client.GapError].
type GapError = client.GapError

// Dial returns a client of a cluster that runs elsewhere. A program that embeds no node is much
// smaller if it imports only package client. See [client.Dial].
func Dial(ctx context.Context, o DialOptions) (*Client, error) { return client.Dial(ctx, o) }

// VerifyReceipt checks a receipt without asking any node. See [client.VerifyReceipt].
func VerifyReceipt(encoded, addressBook, payload []byte) (*Receipt, error) {
	return client.VerifyReceipt(encoded, addressBook, payload)
}

// IfAbsent holds if nothing is retained on the topic. See [client.IfAbsent].
func IfAbsent(topic string) Condition { return client.IfAbsent(topic) }

// IfUnchanged holds if the topic's retained message has this version. See [client.IfUnchanged].
func IfUnchanged(topic string, version Place) Condition { return client.IfUnchanged(topic, version) }

// Durable makes the cluster keep the subscription under a name. See [client.Durable].
func Durable(name string) SubscribeOption { return client.Durable(name) }

// ManualAck leaves it to the program to acknowledge messages. See [client.ManualAck].
func ManualAck() SubscribeOption { return client.ManualAck() }

// WithSender sets Delivery.Sender. See [client.WithSender].
func WithSender() SubscribeOption { return client.WithSender() }

// WithJobDetails sets Delivery.Attempt and Delivery.DeadReason. See [client.WithJobDetails].
func WithJobDetails() SubscribeOption { return client.WithJobDetails() }

// OnGap calls a function when a subscription may have missed messages. See [client.OnGap].
func OnGap(f func()) SubscribeOption { return client.OnGap(f) }

// QueueSetting gives a setting to a queue that the subscription creates. See [client.QueueSetting].
func QueueSetting(name string, value int) SubscribeOption { return client.QueueSetting(name, value) }

// MaxQoS limits the QoS at which messages are delivered. See [client.MaxQoS].
func MaxQoS(qos byte) SubscribeOption { return client.MaxQoS(qos) }

// SkipRetained leaves out the messages that were retained earlier. See [client.SkipRetained].
func SkipRetained() SubscribeOption { return client.SkipRetained() }

// NoLocal leaves out the messages that this Client has published. See [client.NoLocal].
func NoLocal() SubscribeOption { return client.NoLocal() }

// RetainAsPublished keeps Message.Retain as it was published. See [client.RetainAsPublished].
func RetainAsPublished() SubscribeOption { return client.RetainAsPublished() }

// From begins the subscription in the past, at an index. See [client.From].
func From(index uint64) SubscribeOption { return client.From(index) }

// After begins the subscription in the past, after a position. See [client.After].
func After(p Place) SubscribeOption { return client.After(p) }

// FromTime begins the subscription in the past, at a time. See [client.FromTime].
func FromTime(t time.Time) SubscribeOption { return client.FromTime(t) }
