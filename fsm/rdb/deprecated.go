package rdb

// This file keeps the names of release 0.1.0 for the programs that use them.

import "iter"

// Deprecated: Use [CRC64].
func Sum(sum uint64, b []byte) uint64 { return CRC64(sum, b) }

// Deprecated: Use [Reader.Buffered].
func (r *Reader) Ahead() []byte { return r.Buffered() }

// Deprecated: Use [Reader.RawPayload].
func (r *Reader) Whole(limit int) []byte { return r.RawPayload(limit) }

// Deprecated: Use [Writer.StringPieces].
func (w *Writer) Long(size int, pieces iter.Seq[[]byte]) { w.StringPieces(size, pieces) }
