// Package hll implements Redis's HyperLogLog string format, which estimates the number of distinct elements in at most
// 12 KiB. Elements are hashed to 64 bits. 14 bits select one of 16384 registers, which stores the highest rank seen:
// the number of trailing zeros in the other 50 bits, plus one. The package has no shared state.
//
// A string is a header and the registers, in one of two encodings:
//
//	"HYLL"  encoding u8  unused 3 bytes  cardinality u64 little endian, stale if its highest bit is set
//
//	0, dense:   6 bits a register, the first in the lowest bits of the first byte
//	1, sparse:  runs of registers  00nnnnnn            n+1 of 0
//	                               01nnnnnn nnnnnnnn   n+1 of 0
//	                               1vvvvvnn            n+1 of v+1
//
// A sparse string becomes dense when it would exceed SparseBytesMax or a register would exceed 32. The runs of a sparse
// string depend on the order of additions and match Redis 7.0 byte for byte. Clients can store arbitrary bytes, so
// every input is validated.
//
// Sources: P. Flajolet et al., HyperLogLog (2007); O. Ertl, New cardinality estimation algorithms for HyperLogLog
// sketches (2017); A. Appleby's MurmurHash64A, which is in the public domain; the bytes that redis-server 7.0 shows.
package hll
