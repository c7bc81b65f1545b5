// Package replytest runs reply scripts: readable lists of commands with the replies that real Redis gives. The same
// script runs against the bare state machine, a Redoubt server and redis-server. A parsed Script is immutable and may
// be run from several goroutines.
//
// A script consists of these lines:
//
//	# a comment            preserved by a rewrite, like an empty line
//	@server                the script needs a server, for instance for connection commands
//	@server cluster        it needs one in cluster mode; @server sentinel needs a Sentinel
//	@differs a reason      Redoubt deliberately differs in the next reply, so other servers skip that command
//	@since 7.4             older servers skip the script; in valkey_*.txt the version is Valkey's
//	@resp3                 switches the connection to RESP3; @resp2 switches back
//	@conn b                switches to connection b, which is opened on first use
//	@db 3                  sends SELECT 3
//	@wait 20ms             lets at least this much time pass
//	> SET k "a b" EX 10    a command; the next line is its reply
//	& BLPOP k 0            a command that blocks; its connection is unusable until @await
//	@blocked 2             waits until the server has two blocked clients
//	@await b               waits for the blocked command on connection b; the next line is its reply
//
// Arguments are separated by spaces. Double quotes allow Go's escapes, and {abc*1000} repeats "abc" a thousand times.
// There are three pseudo-commands. SCANALL follows a SCAN cursor to its end and returns the distinct keys, sorted.
// SEND sends the rest of the line without reading a reply. RECEIVE reads the next reply or push message.
//
// A marker at the end of a command, after two spaces, relaxes the comparison:
//
//	~int        any integer
//	~bulk       any string
//	~array      any array
//	~any        anything
//	~unordered  the same elements in any order
//	~seconds    TTLs or idle times: exact on a fake clock, and within the script's run time on a server
//
// A script must pass even if the machine stalls for three seconds between any two commands. Give a key that must
// survive a long TTL. To observe a key before a short TTL expires, do both in one EVAL or MULTI, where time stands
// still. Set idle times with XCLAIM instead of waiting for them, and use @blocked instead of @wait to order clients.
//
// Replies are printed on one line: (nil), (nil array), (integer) 1, "text", OK for a status, (error) ERR ..., [a, b]
// for an array, {k: v} for a map, #{a, b} for a set, >[a, b] for a push message, (double) 1.5, (big) 12, (true),
// (false) and (txt) "text" for a verbatim string. An integer inside an aggregate is a bare number. A string of more
// than 200 bytes is abbreviated to its prefix, length and CRC-32.
package replytest
