// Package writes groups the parts that a client's write or message meets on its way into the log, and from there to its
// reply.
package writes
