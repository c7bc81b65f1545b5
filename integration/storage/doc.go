// Package storage tests nodes whose disk or memory is in trouble: damaged or misplaced files, entries that cannot be
// applied, full disks, large writes and limits of memory.
package storage
