package stats

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// CommandLog keeps the newest commands that have passed a threshold of time or size. The zero value is empty.
type CommandLog struct {
	mu      sync.Mutex
	nextID  int64
	entries []LogEntry // oldest first
}

// LogEntry is one command of such a log.
type LogEntry struct {
	ID           int64
	At           time.Time
	Value        int64 // microseconds or bytes
	Args         []string
	Client, Name string
	// ProxySaysClient is the address of the application if Client has stated one, which the node cannot check.
	ProxySaysClient string
}

// As in Redis 7.0: at most 32 arguments of at most 128 bytes are kept.
const (
	logArgsMax     = 32
	LogArgBytesMax = 128
)

// Add numbers an entry, gives it a shortened copy of args without passwords, and keeps the newest keep entries.
func (l *CommandLog) Add(e LogEntry, args [][]byte, keep int) {
	e.Args = shorten(Redact(args))
	l.mu.Lock()
	defer l.mu.Unlock()
	e.ID = l.nextID
	l.nextID++
	l.entries = append(l.entries, e)
	if extra := len(l.entries) - keep; extra > 0 {
		l.entries = append(l.entries[:0], l.entries[extra:]...)
	}
}

const redactedText = "(redacted)"

// Redact hides the passwords in AUTH, HELLO, ACL SETUSER, MIGRATE, CONFIG SET and the settings of SENTINEL. It does not
// modify args.
func Redact(args [][]byte) [][]byte {
	var hide []int
	switch {
	case command.IsWord(args[0], "auth"):
		for i := range args[1:] {
			hide = append(hide, i+1)
		}
	case command.IsWord(args[0], "acl") && len(args) > 2 && command.IsWord(args[1], "setuser"):
		for i := range args[2:] {
			hide = append(hide, i+2)
		}
	case command.IsWord(args[0], "migrate"):
		for i := 6; i+1 < len(args) && !command.IsWord(args[i], "keys"); i++ {
			if two := command.IsWord(args[i], "auth2"); two || command.IsWord(args[i], "auth") {
				hide = append(hide, i+1)
				i++
				if two && i+1 < len(args) {
					i++
					hide = append(hide, i)
				}
			}
		}
	case command.IsWord(args[0], "hello"):
		for i := 2; i+2 < len(args); i++ {
			if command.IsWord(args[i], "auth") {
				hide = append(hide, i+1, i+2)
			}
		}
	case command.IsWord(args[0], "config") && len(args) > 3 && command.IsWord(args[1], "set"):
		for i := 2; i+1 < len(args); i += 2 {
			if s, ok := config.Lookup(string(args[i])); !ok || s.Sensitive { // An unknown name may be a mistyped requirepass.
				hide = append(hide, i+1)
			}
		}
	case command.IsWord(args[0], "sentinel"):
		for i := 1; i+1 < len(args); i++ {
			if command.IsWord(args[i], "auth-pass") || command.IsWord(args[i], "sentinel-pass") {
				hide = append(hide, i+1)
			}
		}
	}
	if len(hide) == 0 {
		return args
	}
	args = slices.Clone(args)
	for _, i := range hide {
		args[i] = []byte(redactedText)
	}
	return args
}

func shorten(args [][]byte) []string {
	n := min(len(args), logArgsMax)
	out := make([]string, 0, n)
	for i := range n {
		if n != len(args) && i == n-1 {
			out = append(out, fmt.Sprintf("... (%d more arguments)", len(args)-n+1))
			break
		}
		a := args[i]
		if len(a) > LogArgBytesMax {
			out = append(out, fmt.Sprintf("%s... (%d more bytes)", a[:LogArgBytesMax], len(a)-LogArgBytesMax))
			continue
		}
		out = append(out, string(a))
	}
	return out
}

// Get returns the newest n entries, newest first, or all if n is negative.
func (l *CommandLog) Get(n int) []LogEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n < 0 || n > len(l.entries) {
		n = len(l.entries)
	}
	out := slices.Clone(l.entries[len(l.entries)-n:])
	slices.Reverse(out)
	return out
}

// Notable returns the entries with the highest values and the newest ones, up to each of either kind, newest first.
func (l *CommandLog) Notable(each int) []LogEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	var highest []LogEntry // in falling order
	for _, e := range slices.Backward(l.entries) {
		at := len(highest)
		for at > 0 && highest[at-1].Value < e.Value {
			at--
		}
		if at < each {
			highest = slices.Insert(highest, at, e)[:min(each, len(highest)+1)]
		}
	}
	out := append(highest, l.entries[max(0, len(l.entries)-each):]...)
	slices.SortFunc(out, func(a, b LogEntry) int { return cmp.Compare(b.ID, a.ID) })
	return slices.CompactFunc(out, func(a, b LogEntry) bool { return a.ID == b.ID })
}

// Len returns the number of entries.
func (l *CommandLog) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

// Reset drops all entries.
func (l *CommandLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}
