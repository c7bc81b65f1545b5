// Package pubsub knows what the clients of one node have subscribed to, and queues messages for them. Messages reach
// every node through the log (ADR 18), so nothing here talks to other nodes.
//
// Any goroutine may use a Hub, also under the state machine's lock: it never waits for a client. Subscriptions belong
// to their connection's owner. Once Remove has returned, nothing more is queued for that subscription.
package pubsub
