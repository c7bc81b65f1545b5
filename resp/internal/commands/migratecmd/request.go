package migratecmd

import (
	"cmp"
	"errors"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// This file parses MIGRATE and restores keys at its target. The caller dumps the keys beforehand and deletes them
// afterwards. A request belongs to one goroutine, which Send blocks for up to the timeout per network operation.

const (
	// KeyFlags says how MIGRATE accesses its keys.
	KeyFlags       = command.RW | command.Access | command.Delete
	defaultTimeout = time.Second // the default, as in Redis
)

// request holds the arguments of MIGRATE.
type request struct {
	host, port    string
	db            int64
	timeout       time.Duration
	Copy, Replace bool
	auth          [][]byte // arguments of AUTH at the target
	Keys          [][]byte
}

// dumpedKey is a key to be restored at the target.
type dumpedKey struct {
	Name, Payload []byte
	TTL           int64 // milliseconds, or 0 for no expiry
	Accepted      bool  // set once the target has accepted it
}

// findKeys locates the keys in the arguments of MIGRATE.
func findKeys(args [][]byte) (refs []command.KeyRef) {
	first, last := keyRange(args)
	for i := first; i <= last; i++ {
		refs = append(refs, command.KeyRef{Pos: i, Flags: KeyFlags})
	}
	return refs
}

// keyRange returns the positions of the first and the last key.
func keyRange(args [][]byte) (first, last int) {
	for i := 6; i < len(args) && len(args[3]) == 0; i++ {
		switch {
		case command.IsWord(args[i], "auth"):
			i++
		case command.IsWord(args[i], "auth2"):
			i += 2
		case command.IsWord(args[i], "keys"):
			return i + 1, len(args) - 1
		}
	}
	return 3, 3
}

// parseRequest parses the arguments of MIGRATE, with Redis's errors.
func parseRequest(args [][]byte) (m request, errText string) {
	for i := 6; i < len(args); i++ {
		left := len(args) - 1 - i
		switch {
		case command.IsWord(args[i], "copy"):
			m.Copy = true
		case command.IsWord(args[i], "replace"):
			m.Replace = true
		case command.IsWord(args[i], "auth") && left >= 1:
			m.auth = args[i+1 : i+2]
			i++
		case command.IsWord(args[i], "auth2") && left >= 2:
			m.auth = args[i+1 : i+3]
			i += 2
		case command.IsWord(args[i], "keys") && len(args[3]) > 0:
			return m, "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"
		case command.IsWord(args[i], "keys"):
			i = len(args)
		default:
			return m, command.ErrSyntax
		}
	}
	first, last := keyRange(args)
	m.host, m.port, m.Keys = string(args[1]), string(args[2]), args[first:last+1]
	ms, ok := command.ParseInt(args[5])
	if ok {
		m.db, ok = command.ParseInt(args[4])
	}
	if !ok {
		return m, command.ErrNotInteger
	}
	m.timeout = wire.Millis(ms)
	if ms <= 0 {
		m.timeout = defaultTimeout
	}
	return m, ""
}

// These are Redis's errors for a broken transfer. After the last one the target may have the keys.
const (
	errConnect = "IOERR error or timeout connecting to the client"
	errWrite   = "IOERR error or timeout writing to target instance"
	errRead    = "IOERR error or timeout reading to target instance"
)

// writeBytes is how much is buffered before a write to the target.
const writeBytes = 64 << 10

// Send restores the keys at the target and marks those that it accepts.
func (m *request) Send(keys []dumpedKey) (errText string) {
	nc, err := net.DialTimeout("tcp", net.JoinHostPort(m.host, m.port), m.timeout)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return errWrite // Redis connects asynchronously, so it fails on the write.
	}
	if err != nil {
		return errConnect
	}
	defer nc.Close()
	target := respclient.NewConn(nc)
	target.Timeout = m.timeout
	var out []byte
	ahead := 1
	if m.auth != nil {
		ahead++
		out = respclient.AppendCommand(out, append([][]byte{[]byte("AUTH")}, m.auth...)...)
	}
	out = respclient.AppendCommand(out, "SELECT", strconv.FormatInt(m.db, 10))
	for _, d := range keys {
		if len(out) >= writeBytes {
			if target.SendRaw(out) != nil {
				return errWrite
			}
			out = out[:0]
		}
		words := [][]byte{[]byte("RESTORE"), d.Name, strconv.AppendInt(nil, d.TTL, 10), d.Payload}
		if m.Replace {
			words = append(words, []byte("REPLACE"))
		}
		out = respclient.AppendCommand(out, words...)
	}
	if target.SendRaw(out) != nil {
		return errWrite
	}
	return readReplies(target, ahead, keys)
}

// readReplies reads the replies to AUTH and SELECT, whose failure fails all keys, and then one for each key. It
// returns the first error.
func readReplies(target *respclient.Conn, ahead int, keys []dumpedKey) (errText string) {
	refused := false
	for i := range ahead + len(keys) {
		line, err := target.ReceiveLine()
		if err != nil {
			return cmp.Or(errText, errRead)
		}
		bad := strings.HasPrefix(line, "-")
		if bad && errText == "" {
			errText = "ERR Target instance replied with error: " + strings.TrimSpace(line[1:])
		}
		if i < ahead {
			refused = refused || bad
		} else {
			keys[i-ahead].Accepted = !bad && !refused
		}
	}
	return errText
}
