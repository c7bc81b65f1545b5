// Package security tests who may do what, and what the others can cost a node: passwords and users, TLS, the audit
// trail, and hostile clients and peers.
package security
