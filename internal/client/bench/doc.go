// Package bench measures MQTT brokers as their clients see them: delivered messages per second, the time from publish to delivery,
// and the processor time of the brokers' processes.
//
// A run is one workload against one broker that was started for it. The load is a closed loop: a publisher may be ahead of its
// subscribers only by a window, so that no broker has to drop messages. If messages are lost anyway, or nothing arrives, the
// result says so; a run never hangs. The runs of one workload alternate between the brokers, because a host's speed varies over
// time: compare the ratios within a round.
//
// # Concurrency
//
// Subscribers count messages on the goroutines of their client.Client, and each publisher has one more goroutine. They share only
// the publishers' gates, which use atomics and a channel. Run and Idle return after all goroutines have ended.
package bench
