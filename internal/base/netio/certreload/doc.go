// Package certreload loads a server's TLS certificates and reloads them when they change. It also parses the OpenSSL
// protocol and cipher names of redis.conf.
//
// A Reloader rereads the files on the goroutine of a handshake or of Check, at most once a second. New certificates
// apply to new connections. If the files are invalid, the error is logged and the last good ones stay in use.
package certreload
