// Package backup implements what a backup adds to a snapshot: metadata about its origin, and block checksums that
// locate damage. Package fsm writes backups with it and the tools verify them. It has no shared state.
//
// A backup is an RDB file that redis-server 7.0 can load, because the additions are AUX fields:
//
//	redoubt-state    as in every snapshot (package fsm)
//	redoubt-backup   Meta in JSON; always the second record
//	...              the users and the data, as in a snapshot
//	redoubt-sums     0  { CRC32C u32 }* for each 64 KiB before this field (the last block may be shorter),
//	                 then a CRC32C u32 of those checksums
//	                 the usual RDB trailer with its CRC-64
//
// The offset of the checksums follows from the file size, so they can be found however damaged the rest is.
//
// This package is meant for use by other programs, as its example shows.
package backup
