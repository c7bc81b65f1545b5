// Package output queues what a client has not read yet: replies in a Buffer, and messages, invalidations and MONITOR
// lines in a PushQueue. Both count their memory for client-output-buffer-limit and maxmemory-clients.
//
// The connection's owner fills the Buffer and one sender goroutine drains it. Any goroutine fills the PushQueue, often
// under the state machine's lock, and the owner drains it. Only Buffer.Wait blocks. The exported atomic fields are
// there to be read. The package touches no socket and starts no goroutine.
package output
