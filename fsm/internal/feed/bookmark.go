package feed

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// bookmark is the position of FEED READ, which the client keeps. Clients store its text, so every form stays valid:
//
//	ID                                 from a client: an ID as XREAD takes it
//	ID/scan                            from a client that also wants the keys that exist
//	ID/identity                        the reader has all keys
//	ID/identity/db/hash/slots/later    the reader is in its scan; the last four are the fields of scan
type bookmark struct {
	after stream.ID
	// identity is empty in a position that a client has made up.
	identity string
	// scan is nil once the reader has all keys.
	scan *scan
}

// parseBookmark takes "$" for the ID last.
func parseBookmark(text string, last stream.ID) (b bookmark, ok bool) {
	parts := strings.SplitN(text, "/", 7)
	b.after, ok = stream.ParseID([]byte(parts[0]), 0)
	if parts[0] == "$" {
		b.after = last
		ok = true
	}
	switch {
	case len(parts) == 1:
		return b, ok
	case len(parts) == 2 && command.IsWord([]byte(parts[1]), "scan"):
		b.scan = new(scan)
		return b, ok
	}
	b.identity = parts[1]
	if len(parts) > 2 {
		b.scan = parseCursor(parts[2:])
		ok = ok && b.scan != nil
	}
	return b, ok && b.identity != ""
}

// parseCursor returns nil if the parts are malformed.
func parseCursor(parts []string) *scan {
	if len(parts) != 4 {
		return nil
	}
	db, errDB := strconv.ParseUint(parts[0], 10, 31)
	hash, errHash := strconv.ParseUint(parts[1], 16, 64)
	now, errNow := parseSlots(parts[2])
	later, errLater := parseSlots(parts[3])
	if errDB != nil || errHash != nil || errNow != nil || errLater != nil {
		return nil
	}
	return &scan{DB: int(db), Hash: hash, Slots: now, Later: later}
}

func parseSlots(text string) (*slots.Set, error) {
	if text == "" {
		return nil, nil
	}
	set, err := slots.Parse(text)
	return &set, err
}

func slotsText(set *slots.Set) string {
	if set == nil {
		return ""
	}
	return set.String()
}

func (b bookmark) String() string {
	text := b.after.String() + "/" + b.identity
	if b.scan == nil {
		return text
	}
	return fmt.Sprintf("%s/%d/%x/%s/%s", text, b.scan.DB, b.scan.Hash, slotsText(b.scan.Slots), slotsText(b.scan.Later))
}
