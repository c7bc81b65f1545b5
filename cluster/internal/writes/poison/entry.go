package poison

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Entry describes the entry that a node is parked at.
type Entry = api.ParkedEntry

func describe(l *raft.Log) Entry {
	h, body, err := fsm.DecodeEntry(l.Data)
	if l.Type != raft.LogCommand || err != nil {
		return Entry{Index: l.Index, Time: l.AppendedAt.UTC(), What: l.Type.String()}
	}
	e := Entry{Index: l.Index, Time: time.UnixMilli(h.Time).UTC(), What: h.Kind.String()}
	switch h.Kind {
	case fsm.EntryForwarded:
		_, _, body, _ = fsm.SplitForwarded(body) // a malformed body lists no commands
		fallthrough
	case fsm.EntryCalls, fsm.EntryCallsOOM:
		e.What, e.Voidable = describeCalls(body), true
	case fsm.EntryExpire, fsm.EntryEvict, fsm.EntryUnblock, fsm.EntryMessages, fsm.EntryRestore, fsm.EntryCompare,
		fsm.EntryPutBack, fsm.EntryFeeds, fsm.EntryMail, fsm.EntryCorrectTime:
		e.Voidable = true
	}
	return e
}

// Limits of a description. It ends up in logs, so it has no values.
const (
	namesMax    = 16
	argBytesMax = 40
)

// describeCalls lists each command once, so that hundreds of SETs in an entry do not hide the one SORT.
func describeCalls(body []byte) string {
	var names, texts []string
	counts := make(map[string]int)
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		for _, c := range u.Calls {
			_, args, _ := acl.CutUser(c.Args)
			if len(args) == 0 {
				continue
			}
			name := strings.ToUpper(string(args[0]))
			if counts[name]++; counts[name] > 1 {
				continue
			}
			text := name
			if len(args) > 1 {
				text += fmt.Sprintf(" %q", args[1][:min(len(args[1]), argBytesMax)])
			}
			if len(args) > 2 {
				text += " ..."
			}
			names, texts = append(names, name), append(texts, text)
		}
	}
	for i, name := range names {
		if counts[name] > 1 {
			texts[i] += fmt.Sprintf(" and %d more", counts[name]-1)
		}
	}
	if len(texts) > namesMax {
		texts = append(slices.Clip(texts[:namesMax]), fmt.Sprintf("%d other commands", len(texts)-namesMax))
	}
	return strings.Join(texts, "; ")
}

// Verdict is the body of an fsm.EntryVoid. It is the result of a ballot, and counts only if it is logged in the
// ballot's term.
type Verdict struct {
	Index  uint64 `json:"index"`
	Ballot Ballot `json:"ballot"`
	// Void is unset if the leader gave the attempt up.
	Void bool `json:"void"`
}

func isVoidKind(l *raft.Log) bool {
	if l.Type != raft.LogCommand {
		return false
	}
	h, _, err := fsm.DecodeEntry(l.Data)
	return err == nil && h.Kind == fsm.EntryVoid
}

func verdictOf(l *raft.Log) (v Verdict, ok bool) {
	if !isVoidKind(l) {
		return v, false
	}
	return decodeVerdict(l)
}

// decodeVerdict is apart from verdictOf so that other entries allocate nothing.
func decodeVerdict(l *raft.Log) (v Verdict, ok bool) {
	ok = json.Unmarshal(l.Data[fsm.EntryHeaderBytes:], &v) == nil && v.Ballot.Term == l.Term
	return v, ok
}

// Voids returns the index of the entry that a verdict makes void, or 0 if l is no such verdict.
func Voids(l *raft.Log) uint64 {
	if v, ok := verdictOf(l); ok && v.Void {
		return v.Index
	}
	return 0
}

// IsStandIn reports whether an entry has taken the place of a void one.
func IsStandIn(l *raft.Log) bool { return len(l.Data) == fsm.EntryHeaderBytes && isVoidKind(l) }

// standIn returns the entry that takes the place of a void one. It keeps the header, except for the kind.
func standIn(l *raft.Log) *raft.Log {
	h, _, _ := fsm.DecodeEntry(l.Data) // only entries that decode are voidable
	h.Kind = fsm.EntryVoid
	out := *l
	out.Data = fsm.AppendEntryHeader(nil, h)
	return &out
}
