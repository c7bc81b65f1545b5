// Package rdb reads and writes Redis's RDB files and DUMP payloads. It does not depend on the state machine. A Reader
// or Writer belongs to one goroutine.
//
// A Writer produces version 10, with the same encodings as redis-server 7.0 and the same bytes wherever the value
// determines them (but see Writer.PacksAll). A Reader accepts files and payloads from Redis up to 8.12, Valkey up
// to 9.2 and KeyDB. Both stream collections element by element, so neither holds a second copy of a value.
//
//	file:    { "REDIS"  version, 4 digits | "VALKEY"  version, 3 digits }  { record }*  0xFF
//	         sum u64 little endian, of all before it; from version 5 on
//	record:  0xFA  name text  value text                            auxiliary field, which readers may ignore
//	         0xFE  database length                                  selects the database for the following keys
//	         0xFB  keys length  expiring keys length                size hint
//	         0xF5  source text                                      function library
//	         0xF4  slot length  keys length  expiring keys length   size hint for a cluster slot
//	         0xF3  classes length  { u32  module data }*            module metadata of the next key
//	         0xF2  ID length  fields length  { name text }*         template of hashes
//	         { attribute }*  type u8  key text  value
//	attribute: 0xFC  milliseconds i64 | 0xFD  seconds i32 | 0xF8  idle seconds length | 0xF9  frequency u8
//	         | 0xF1, which protects the key from eviction
//	payload: { [metadata as in 0xF3]  type u8  value | 0xF5  source text }  version u16  sum u64, all little endian
//	length:  00nnnnnn | 01nnnnnn n u8 | 0x80 n u32 | 0x81 n u64, big endian | 11eeeeee: a special text encoding
//	text:    length  bytes | 0xC0 i8 | 0xC1 i16 | 0xC2 i32 | 0xC3  compressed length  length  LZF bytes
//
// The layout of each value is shown next to its codec. The format was derived from what redis-server 7.0 writes and
// accepts.
//
// Memory use is proportional to the bytes received and never to a claimed length. The factor is at most 88, the highest
// expansion of LZF. A Bitmap can stand for a much longer string, which is returned in pieces. Errors for malformed
// input include the offset.
//
// This package is meant for use by other programs, as its example shows.
package rdb
