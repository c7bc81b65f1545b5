package inspect

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/base/contract/shardmail"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
)

// Limits on how much of an entry is shown.
const (
	shownArgBytesMax = 40
	shownArgsMax     = 8
	ShownCallsMax    = 8
)

// Entry is the printed form of a log entry.
type Entry struct {
	Index uint64     `json:"index"`
	Term  uint64     `json:"term"`
	Type  string     `json:"type"` // raft.LogType
	Time  *time.Time `json:"time,omitempty"`
	Kind  string     `json:"kind,omitempty"` // fsm.EntryKind, for raft.LogCommand
	Bytes int        `json:"bytes"`
	// Calls counts the entry's commands. What holds the first few, abbreviated, or a summary for other kinds.
	Calls  int      `json:"calls,omitempty"`
	What   []string `json:"what,omitempty"`
	File   string   `json:"file"`
	Offset int64    `json:"offset"`
}

// Source is View.Log or View.CutLog of package storage.
type Source func(from uint64, each func(storage.LogEntry) bool) error

// Log passes the entries between two indexes to show, up to a limit. Zero means no bound.
func Log(source Source, from, to uint64, limit int, show func(Entry) error) error {
	shown := 0
	var printErr error
	err := source(from, func(e storage.LogEntry) bool {
		if to != 0 && e.Index > to {
			return false
		}
		printErr = show(describeEntry(&e))
		shown++
		return printErr == nil && shown != limit
	})
	return cmp.Or(err, printErr)
}

func describeEntry(l *storage.LogEntry) Entry {
	e := Entry{
		Index: l.Index, Term: l.Term, Type: strings.ToLower(strings.TrimPrefix(l.Type.String(), "Log")), Bytes: len(l.Data),
		File: l.File, Offset: l.Offset,
	}
	if !l.AppendedAt.IsZero() {
		at := l.AppendedAt.UTC()
		e.Time = &at
	}
	switch l.Type {
	case raft.LogConfiguration:
		e.What = describeServers(storage.DecodeConfiguration(l.Data))
	case raft.LogCommand:
		e.command(l.Data)
	}
	return e
}

func describeServers(c raft.Configuration) (all []string) {
	for _, s := range c.Servers {
		name, instance := serverid.Split(s.ID)
		text := fmt.Sprintf("%s %s %s", name, strings.ToLower(s.Suffrage.String()), s.Address)
		if instance != "" {
			text += fmt.Sprintf(" (instance %.8s)", instance)
		}
		all = append(all, text)
	}
	return all
}

// command describes a state machine entry. One that this build cannot decode is shown as unknown.
func (e *Entry) command(data []byte) {
	h, body, err := fsm.DecodeEntry(fsm.EntryWithoutPassword(data))
	if err != nil {
		e.Kind, e.What = "unknown", []string{err.Error()}
		return
	}
	at := time.UnixMilli(h.Time).UTC()
	e.Kind, e.Time = h.Kind.String(), &at
	switch h.Kind {
	case fsm.EntryCalls, fsm.EntryCallsOOM:
		e.calls(body)
	case fsm.EntryForwarded:
		if _, _, units, err := fsm.SplitForwarded(body); err == nil {
			e.calls(units)
		}
	case fsm.EntryEvict:
		keys := 0
		if err := fsm.EachVictim(body, func(_, _ uint64, _ []byte) bool { keys++; return true }); err != nil {
			e.What = []string{err.Error()}
			return
		}
		e.What = []string{fmt.Sprintf("%d keys", keys)}
	case fsm.EntrySlots:
		e.What = describeStep(body)
	case fsm.EntryMessages:
		e.messages(body)
	case fsm.EntryMail:
		_, messages, _ := shardmail.Cut(body)
		e.messages(messages)
	case fsm.EntryTick:
	case fsm.EntryExpire:
		if len(body) == 4 {
			e.What = []string{fmt.Sprintf("up to %d keys", binary.LittleEndian.Uint32(body))}
		}
	case fsm.EntryLevel:
		if len(body) >= 4 {
			e.What = []string{fmt.Sprintf("%d from here on", binary.LittleEndian.Uint32(body))}
		}
		if len(body) == 8 {
			chosen := redisversion.Version(binary.LittleEndian.Uint32(body[4:]))
			e.What[0] += ", as Redis " + chosen.At(binary.LittleEndian.Uint32(body)).String()
		}
	case fsm.EntryUnblock:
		e.What = []string{fmt.Sprintf("%d clients", len(body)/9)}
	case fsm.EntryImport, fsm.EntryRestore: // a JSON header followed by binary data
		if n, w := binary.Uvarint(body); w > 0 && n <= uint64(len(body)-w) {
			e.What = []string{string(body[w:][:n])}
		}
	default: // JSON, or a node's id
		e.What = []string{string(body)}
	}
}

func (e *Entry) calls(body []byte) {
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		for i := range u.Calls {
			c := &u.Calls[i]
			if len(c.Args) == 0 {
				continue // The connection answered this call itself.
			}
			e.Calls++
			if len(e.What) < ShownCallsMax {
				e.What = append(e.What, shortCall(c)+describeNumber(u.Step))
			}
		}
	}
	if err := r.Err(); err != nil {
		e.What = append(e.What, err.Error())
	}
}

// describeNumber says where a proxy has put a call. Such a call may have been skipped.
func describeNumber(s link.Step) string {
	if !s.Numbered() {
		return ""
	}
	return fmt.Sprintf(" (link %d, batch %d, position %d)", s.Link, s.Batch, s.Position)
}

// messages lists what was published on other shards.
func (e *Entry) messages(body []byte) {
	err := fsm.EachMessage(body, func(channel, message []byte) {
		e.Calls++
		if len(e.What) < ShownCallsMax {
			e.What = append(e.What, "PUBLISH "+ShortText(string(channel))+" "+ShortText(string(message)))
		}
	})
	if err != nil {
		e.What = append(e.What, err.Error())
	}
}

func shortCall(c *command.Call) string {
	var b strings.Builder
	if c.DB != 0 {
		fmt.Fprintf(&b, "db%d ", c.DB)
	}
	for i, arg := range c.Args {
		if i == shownArgsMax {
			fmt.Fprintf(&b, " (%d more arguments)", len(c.Args)-i)
			break
		}
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(ShortText(string(arg)))
	}
	return b.String()
}

// ShortText formats a key or value for a terminal. It truncates long ones and quotes all but plain words.
func ShortText(s string) string {
	cut := ""
	if len(s) > shownArgBytesMax {
		cut = fmt.Sprintf("...(%d bytes)", len(s))
		s = s[:shownArgBytesMax]
	}
	plain := s != "" && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return !unicode.IsPrint(r) || r == ' ' || r == '"' || r == ';'
	})
	if !plain {
		s = strconv.Quote(s)
	}
	return s + cut
}
