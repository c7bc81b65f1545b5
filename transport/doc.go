// Package transport connects the nodes of a cluster. Each node has one TCP port, which carries hashicorp/raft's RPCs,
// dedicated streams for log entries and snapshots, and multiplexed node-to-node calls. Every connection is mutually
// authenticated before any of its data is processed. The server creates the Transport, and package cluster and raft use
// it. The package knows nothing of the state machine, cluster membership or the Redis protocol.
//
// # Authentication
//
// With Config.Secret (masterauth), both sides prove by HMAC-SHA256 that they know the secret, which is never sent. With
// Config.TLS, both present certificates from a trusted CA. If both are set, the proofs are bound to the TLS session and
// cannot be relayed. If neither is, Listen binds only loopback addresses (ErrInsecure). With TLSConfig.Optional,
// TLS encrypts wherever both sides have it, and only the secret authenticates. With Config.KeyFiles, nodes on one
// machine prove that they can read each other's data directories (key_file.go).
//
// The secret alone authenticates the peer but does not protect later traffic, and a host that a node dials can try to
// guess a weak secret offline. Use a long random secret, and TLS on any network that is not trusted.
//
// # The handshake
//
//	dialer                                             acceptor
//	  | ---- prefix: magic F5 'R' 'D' 'T', version u8 ----> |   other protocols are closed after these five bytes
//	  | ---- hello: flags, purpose, nonce, identity ------> |
//	  | <--- prefix, hello -------------------------------- |
//	  | ---- proof ---------------------------------------> |   the acceptor proves nothing until this is valid
//	  | <--- proof, accept -------------------------------- |   after the acceptor's Verify
//	  | ---- accept --------------------------------------> |   after the dialer's Verify
//	  |     a raft, append or install stream, or calls      |
//
// Either side may send a refusal in place of a message and close the connection. The layouts are in handshake.go,
// frame.go, append_write.go and snapshot_wire.go.
//
// # Concurrency
//
// A Transport is safe for concurrent use. Close waits for all its goroutines, including handlers, so it must not be
// called from a handler or a done function. It may be called more than once.
package transport
