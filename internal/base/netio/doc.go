// Package netio groups sockets, TLS, and the protocols that several parts of the program speak over them.
package netio
