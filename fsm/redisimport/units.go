package redisimport

import (
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Batch encodes commands into the body of a log entry. It interprets SELECT, MULTI and EXEC itself, to track the
// current database and the transaction boundaries.
type Batch struct {
	// DB is the selected database, and DatabasesMax is the number of databases.
	DB, DatabasesMax int
	Body             []byte
	// Calls counts the commands in Body.
	Calls int
	// BytesMax limits Body. A whole transaction must fit.
	BytesMax int

	inMulti bool
}

// AddCall appends a command produced by a File.
func (u *Batch) AddCall(c *Call) error {
	if c.DB >= u.DatabasesMax {
		return fmt.Errorf("%w: database %d; the cluster has %d", ErrTooLarge, c.DB, u.DatabasesMax)
	}
	u.Body = command.AppendCall(u.Body, c.DB, c.Args)
	u.Calls++
	if len(u.Body) > u.BytesMax {
		return fmt.Errorf("%w: %.64q and the rest of its transaction take more than the %d bytes of a log entry (raft-max-entry-bytes)",
			ErrTooLarge, c.Args[:min(len(c.Args), 2)], u.BytesMax)
	}
	return nil
}

// Add processes the next command of a replication stream.
func (u *Batch) Add(args [][]byte) error {
	switch name := unicode15.ToLower(string(args[0][:min(len(args[0]), 16)])); {
	case name == "ping", name == "replconf":
		return nil
	case name == "multi", name == "exec":
		u.inMulti = name == "multi"
		return nil
	case name == "select" && len(args) == 2:
		db, err := strconv.Atoi(string(args[1]))
		if err != nil || db < 0 {
			return fmt.Errorf("%w: SELECT %.32q", ErrCorrupt, args[1])
		}
		u.DB = db
		return nil
	}
	return u.AddCall(&Call{DB: u.DB, Args: args})
}

// Complete reports whether Body ends outside a transaction.
func (u *Batch) Complete() bool { return !u.inMulti }

const bodyBytesKept = 4 << 20

// Reset empties the body.
func (u *Batch) Reset() {
	u.Calls = 0
	if cap(u.Body) > bodyBytesKept {
		u.Body = nil
	}
	u.Body = u.Body[:0]
}
