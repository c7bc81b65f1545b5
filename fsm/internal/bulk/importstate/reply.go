package importstate

import (
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
)

// Reply records the commands that succeeded on the source but fail here.
type Reply struct {
	command.Reply
	Import *Import
	Call   *command.Call
	// NamesCall adds the command and its key to the description of the first failure.
	NamesCall bool
	inspected bool
}

const (
	failureBytesMax = 256
	// No further key is named once Import.FailedKeys has that many bytes.
	failedKeysBytesMax = 512
	moreKeys           = " and more"

	errUnordered = "the source has sent TS.INCRBY or TS.DECRBY without its time, so the order of a later change is " +
		"unknown; have the clients give TIMESTAMP, or import an RDB file"
	errUnclaimed = "a large stream has pending entries whose messages were deleted; --skip-unsupported skips them"
)

// Inspect must precede the call, from level 15 on. It also counts a call as failed if that gives no error, but may have
// another effect here than on the source. And it has the keys of all failures named.
func (r *Reply) Inspect(tx *engine.Tx) {
	r.inspected = true
	im, c := r.Import, r.Call
	if !engine.Executable(c) || c.DB < 0 || c.DB >= len(tx.State.DBs) {
		return
	}
	switch c.Spec.Name {
	case "rename", "renamenx", "copy":
		if im.GuessedTimes.has(c.Args[1]) {
			im.GuessedTimes.add(c.Args[2])
		}
		if !im.Synced && im.FailedKeys != "" { // A large value was built under a temporary name.
			im.FailedKeys = strings.Replace(im.FailedKeys, r.describeKey(c.Args[1]), r.describeKey(c.Args[2]), 1)
		}
	case "ts.incrby", "ts.decrby":
		if series.LacksTime(c) {
			im.GuessedTimes.add(c.Args[1])
		}
	case "ts.add", "ts.madd", "ts.del":
		for _, key := range series.ChangedInThePast(tx, c, im.GuessedTimes.has) {
			r.fail(errUnordered, key)
		}
	}
}

// Array implements command.Reply. The first copy recreates a pending entry with XCLAIM, which needs its message.
func (r *Reply) Array(n int) {
	if r.inspected && n == 0 && r.Call.Spec.Name == "xclaim" && !r.Import.Synced && !r.Import.SkipUnsupported {
		r.Error(errUnclaimed)
	}
}

// Error implements command.Reply.
func (r *Reply) Error(text string) {
	if !r.inspected || !engine.Executable(r.Call) || strings.HasSuffix(r.Import.FailedKeys, moreKeys) {
		r.fail(text)
		return
	}
	keys, _ := r.Call.Spec.FindKeys(r.Call.Args) // A malformed call has none.
	var written [][]byte
	for _, key := range keys {
		if key.Flags&command.RO == 0 {
			written = append(written, r.Call.Args[key.Pos])
		}
	}
	r.fail(text, written...)
}

func (r *Reply) describeKey(key []byte) string {
	return unicode15.Quote(key, 100) + " (database " + strconv.Itoa(r.Call.DB) + ")"
}

// nameKey adds a key to Import.FailedKeys.
func (r *Reply) nameKey(key []byte) {
	switch im, name := r.Import, r.describeKey(key); {
	case im.FailedKeys == "":
		im.FailedKeys = name
	case strings.Contains(im.FailedKeys, name):
	case len(im.FailedKeys) < failedKeysBytesMax:
		im.FailedKeys += ", " + name
	default:
		im.FailedKeys += moreKeys
	}
}

func (r *Reply) fail(text string, keys ...[]byte) {
	for i := 0; i < len(keys) && !strings.HasSuffix(r.Import.FailedKeys, moreKeys); i++ {
		r.nameKey(keys[i])
	}
	if r.Import.Failed++; r.Import.Failed > 1 {
		return
	}
	r.Import.Failure = text[:min(len(text), failureBytesMax)]
	if r.NamesCall {
		r.Import.Failure += " (" + describeCall(r.Call) + ")"
	}
}

// describeCall names a command and its first key.
func describeCall(c *command.Call) string {
	text := unicode15.ToUpper(c.Spec.Name)
	if keys, err := c.Spec.FindKeys(c.Args); err == nil && len(keys) > 0 {
		text += " of the key " + unicode15.Quote(c.Args[keys[0].Pos], 100)
	}
	return text + ", database " + strconv.Itoa(c.DB)
}
