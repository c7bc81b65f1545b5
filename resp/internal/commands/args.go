package commands

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Strings copies arguments.
func Strings(args [][]byte) []string {
	words := make([]string, len(args))
	for i, a := range args {
		words[i] = string(a)
	}
	return words
}

// ParseTimeout parses a timeout in milliseconds.
func ParseTimeout(arg []byte) (timeout time.Duration, errText string) {
	ms, ok := command.ParseInt(arg)
	switch {
	case !ok:
		return 0, "ERR timeout is not an integer or out of range"
	case ms < 0:
		return 0, "ERR timeout is negative"
	}
	return wire.Millis(ms), ""
}

// Printable reports whether b can be shown in CLIENT LIST without breaking its format.
func Printable(b []byte) bool {
	return !slices.ContainsFunc(b, func(ch byte) bool { return ch < '!' || ch > '~' })
}

// ParseOnOff parses ON or OFF. If ok is false, it has replied with an error.
func ParseOnOff(w *wire.Writer, arg []byte) (on, ok bool) {
	on = command.IsWord(arg, "on")
	if !on && !command.IsWord(arg, "off") {
		w.Error(command.ErrSyntax)
		return false, false
	}
	return on, true
}

// ParseInt parses an integer. If it returns false, it has replied with an error.
func ParseInt(w *wire.Writer, arg []byte) (n int64, ok bool) {
	if n, ok = command.ParseInt(arg); !ok {
		w.Error(command.ErrNotInteger)
	}
	return n, ok
}

// PortMax is the highest TCP port.
const PortMax = 65535

// SetName names a client, for CLIENT SETNAME and HELLO. If it returns false, it has replied with an error.
func SetName(w *wire.Writer, s *session.Session, name []byte) bool {
	if !Printable(name) {
		w.Error("ERR Client names cannot contain spaces, newlines or special characters.")
		return false
	}
	s.Shared.Mu.Lock()
	s.Shared.Name = string(name)
	s.Shared.Mu.Unlock()
	return true
}
