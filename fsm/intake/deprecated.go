// Package intake keeps the names that package redisimport had in release 0.1.0.
//
// Deprecated: Use [redisimport].
package intake

import (
	"io"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

// Deprecated: Use [redisimport.ErrCorrupt].
var ErrCorrupt = redisimport.ErrCorrupt

// Deprecated: Use [redisimport.ErrTooLarge].
var ErrTooLarge = redisimport.ErrTooLarge

// Deprecated: Use [redisimport.Call].
type Call = redisimport.Call

// Deprecated: Use [redisimport.CommandReader].
type Commands = redisimport.CommandReader

// Deprecated: Use [redisimport.File].
type File = redisimport.File

// Deprecated: Use [redisimport.Sink].
type Take = redisimport.Sink

// Deprecated: Use [redisimport.Batch].
type Units = redisimport.Batch

// Options control how an RDB file is turned into commands.
//
// Deprecated: Use [redisimport.Options], in which WholeBytesMax is RestoreBytesMax.
type Options struct {
	WholeBytesMax int
	Temp          string
	Now           int64
	Replace       bool
}

// Deprecated: Use [redisimport.NewCommandReader].
func NewCommands(src io.Reader, offset int64, limit int) *Commands {
	return redisimport.NewCommandReader(src, offset, limit)
}

// Deprecated: Use [redisimport.OpenFile].
func OpenFile(src io.Reader, o Options, take Take) (*File, error) {
	options := redisimport.Options{RestoreBytesMax: o.WholeBytesMax, Temp: o.Temp, Now: o.Now, Replace: o.Replace}
	return redisimport.OpenFile(src, options, take)
}
