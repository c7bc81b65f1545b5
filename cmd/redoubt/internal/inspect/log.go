package inspect

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/raft"
	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// Limits on how much of an entry is shown.
const (
	shownArgBytesMax = 40
	shownArgsMax     = 8
	shownCallsMax    = 8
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

func logCommand(i *inspector) *cobra.Command {
	var from, to uint64
	var limit int
	cmd := &cobra.Command{
		Use:   "log DIR",
		Short: "Print the entries of the log",
		Long: `Print a stopped node's log entries with their index, term, Raft type, time, kind and content. One entry
can hold the writes of many clients; the first ` + strconv.Itoa(shownCallsMax) + ` are shown, with shortened
arguments. With --output json each entry is one line and includes its file and offset.

Older entries may have been replaced by a snapshot. The last entries may not be committed: "redoubt inspect
stable" shows the last index known to be.`,
		Example: "  redoubt inspect log /var/lib/redoubt --from 120000 --limit 50",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return storage.WithView(args[0], func(v *storage.View) error { return i.log(v, from, to, limit) })
		},
	}
	cmd.Flags().Uint64Var(&from, "from", 0, "first `index` to print (default: the log's first)")
	cmd.Flags().Uint64Var(&to, "to", 0, "last `index` to print (default: the log's last)")
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of `entries` to print (default: all)")
	return cmd
}

const entryLine = "%-10v %-6v %-14v %-24v %-8v %s\n"

func (i *inspector) log(v *storage.View, from, to uint64, limit int) error {
	if i.output == terminal.OutputTable {
		fmt.Fprintf(i.out, entryLine, "INDEX", "TERM", "TYPE", "TIME", "KIND", "WHAT")
	}
	shown := 0
	var printErr error
	err := v.Log(from, func(e storage.LogEntry) bool {
		if to != 0 && e.Index > to {
			return false
		}
		printErr = i.entry(describeEntry(&e))
		shown++
		return printErr == nil && shown != limit
	})
	return cmp.Or(err, printErr)
}

func (i *inspector) entry(e Entry) error {
	if i.output == terminal.OutputJSON {
		return json.NewEncoder(i.out).Encode(e)
	}
	return e.print(i.out)
}

func (e *Entry) print(w io.Writer) error {
	at := "-"
	if e.Time != nil {
		at = e.Time.Format("2006-01-02T15:04:05.000Z")
	}
	what := strings.Join(e.What, "; ")
	if more := e.Calls - len(e.What); more > 0 {
		what += fmt.Sprintf("; and %d more", more)
	}
	return terminal.PrintText(w, entryLine, e.Index, e.Term, e.Type, at, cmp.Or(e.Kind, "-"), what)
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
		for _, s := range storage.DecodeConfiguration(l.Data).Servers {
			e.What = append(e.What, fmt.Sprintf("%s %s %s", s.ID, strings.ToLower(s.Suffrage.String()), s.Address))
		}
	case raft.LogCommand:
		e.command(l.Data)
	}
	return e
}

// command describes a state machine entry. One that this build cannot decode is shown as unknown.
func (e *Entry) command(data []byte) {
	h, body, err := fsm.DecodeEntry(data)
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
	case fsm.EntryTick:
	case fsm.EntryExpire:
		if len(body) == 4 {
			e.What = []string{fmt.Sprintf("up to %d keys", binary.LittleEndian.Uint32(body))}
		}
	case fsm.EntryLevel:
		if len(body) == 4 {
			e.What = []string{fmt.Sprintf("%d from here on", binary.LittleEndian.Uint32(body))}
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
			if e.Calls++; len(e.What) < shownCallsMax {
				e.What = append(e.What, shortCall(c))
			}
		}
	}
	if err := r.Err(); err != nil {
		e.What = append(e.What, err.Error())
	}
}

// messages lists what was published on other shards.
func (e *Entry) messages(body []byte) {
	err := fsm.EachMessage(body, func(channel, message []byte) {
		if e.Calls++; len(e.What) < shownCallsMax {
			e.What = append(e.What, "PUBLISH "+shortText(string(channel))+" "+shortText(string(message)))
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
		b.WriteString(shortText(string(arg)))
	}
	return b.String()
}

// shortText formats a key or value for a terminal. It truncates long ones and quotes all but plain words.
func shortText(s string) string {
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
