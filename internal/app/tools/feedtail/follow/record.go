package follow

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// ID is the ID of a record. The zero ID stands for the oldest record that is kept.
type ID struct{ Millis, Sequence uint64 }

func (id ID) String() string { return fmt.Sprintf("%d-%d", id.Millis, id.Sequence) }

// Before reports whether id is less than other.
func (id ID) Before(other ID) bool {
	return cmp.Or(cmp.Compare(id.Millis, other.Millis), cmp.Compare(id.Sequence, other.Sequence)) < 0
}

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) error {
	first, second, _ := strings.Cut(string(text), "-")
	millis, err1 := strconv.ParseUint(first, 10, 64)
	sequence, err2 := strconv.ParseUint(second, 10, 64)
	if err1 != nil || err2 != nil {
		return fmt.Errorf("%.50q is not an ID such as 1798271480502-0", text)
	}
	*id = ID{millis, sequence}
	return nil
}

// Record is one entry of a feed. docs/reference/FEED_RECORDS.md describes the fields.
type Record struct {
	// Prev is zero before level 13, and for a key that FEED READ has looked up.
	ID, Prev ID
	// Shard is empty in a cluster that has never had shards.
	Shard                    string
	Op, Key, Type, Cause     string
	Value, Old, Extra        string
	DB, Expires, Left, Epoch int64
	// NoValues is set in a feed with that option, where an empty Value is not an empty string.
	NoValues bool
}

func parseRecord(entry respclient.Value) (r Record, err error) {
	if len(entry.Elems) != 2 {
		return r, respclient.ErrProtocol
	}
	f := entry.Elems[1].Fields()
	number := func(name string) int64 {
		n, parseErr := strconv.ParseInt(f[name], 10, 64)
		err = cmp.Or(err, parseErr)
		return n
	}
	r = Record{
		Op: f["op"], Key: f["key"], Type: f["type"], Cause: f["cause"], Value: f["value"], Old: f["old"], Extra: f["extra"],
		DB: number("db"), Expires: number("expires"), Left: number("left"), Epoch: number("epoch"),
	}
	if f["prev"] != "" {
		err = cmp.Or(err, r.Prev.UnmarshalText([]byte(f["prev"])))
	}
	err = cmp.Or(err, r.ID.UnmarshalText([]byte(entry.Elems[0].Str)))
	return r, err
}
