// Package workloads has the checked clients that the simulations and the chaos runs on real processes share: one for
// each type of value and kind of index, and a record of published messages.
//
// A Client is the only writer of its keys, and has one command in flight. It adds unique elements to a value, removes
// some, and reads the value through any node that promises linearizable reads. So it knows what each read must show:
//
//	after                      the element
//	a refused addition         is absent
//	an acknowledged addition   is there, once and whole
//	an unknown addition        may appear at any time, and then stays
//	an acknowledged removal    is absent
//	an unknown removal         may disappear at any time, and then stays away
//
// For an index the elements are documents and the read is a search, so the index is compared with the history and not
// with the keys. For example, if HSET of document 7 was acknowledged and FT.SEARCH does not find it, the client reports
// that element 7 is lost.
package workloads
