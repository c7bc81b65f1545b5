// Package tracking is the table behind CLIENT TRACKING. It remembers which keys the clients of a node may have cached,
// and queues an invalidation when the log changes one. As in Redis a key is a name, whatever its database.
//
// A read is tracked while the state machine executes it, when nothing can change (command.ReadOptions.OnRead, or an
// EventRead among the events of an entry), and a change is handled before it can be read. So a client hears of every
// change to what it has read, and never before the reply that the change outdates.
//
// Any goroutine may use a Table. Its lock is taken under the state machine's, so it never calls the machine.
package tracking
