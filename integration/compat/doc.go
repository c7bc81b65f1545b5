// Package compat compares Redoubt with real servers: the replies to scripts and to random commands, the table of
// commands, dumps and RDB files, and what replicas and redis-cli receive.
//
//	go test ./integration/compat -run TestScripts          every script against redis-server and against ours
//	make rewrite                                           writes redis-server's replies into the scripts; read the diff
//	go test ./integration/compat -run TestRandom -seed 7   one sequence of random commands again
package compat
