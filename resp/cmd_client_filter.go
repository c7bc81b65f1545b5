package resp

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/topology"
)

// clientFilter selects connections for CLIENT LIST and CLIENT KILL. The options are those of Valkey 9. Where its
// errors differ from those of Redis 7.0, the latter are used.
type clientFilter struct {
	tests map[string]clientTest // by option, so that a repeated option replaces the earlier one
	ids   []int64               // the arguments of ID
}

type clientTest func(*conn) bool

func (f *clientFilter) matches(c *conn) bool {
	for _, test := range f.tests {
		if !test(c) {
			return false
		}
	}
	return true
}

// parseClientFilter reads the options in order, so that the first wrong one decides the error.
func (c *conn) parseClientFilter(args [][]byte, kill bool) (f clientFilter, errText string) {
	f.tests = map[string]clientTest{"skipme": func(o *conn) bool { return !kill || o != c }}
	for len(args) > 0 {
		option := strings.ToLower(string(args[0]))
		name, negated := strings.CutPrefix(option, "not-")
		if len(args) < 2 || negated && (name == "skipme" || name == "maxage" || name == "idle") {
			return f, command.ErrSyntax
		}
		var test clientTest
		if name == "id" {
			var ids []int64
			if ids, errText = parseClientIDs(args[1:], kill); !negated {
				f.ids = ids
			}
			sorted := slices.Sorted(slices.Values(ids))
			test = func(o *conn) bool { _, found := slices.BinarySearch(sorted, o.ID()); return found }
			args = args[1+len(ids):]
		} else {
			test, errText = c.parseClientTest(option, args[1])
			args = args[2:]
		}
		if errText != "" {
			return f, errText
		}
		f.tests[option] = func(o *conn) bool { return test(o) != negated }
	}
	return f, ""
}

// parseClientIDs reads the numbers that args begin with.
func parseClientIDs(args [][]byte, kill bool) (ids []int64, errText string) {
	for i, arg := range args {
		id, ok := command.ParseInt(arg)
		switch {
		case !ok && i > 0 && (kill || i+1 < len(args)): // the next option
			return ids, ""
		case kill && (!ok || id < 1):
			return nil, "ERR client-id should be greater than 0"
		case !ok:
			return nil, "ERR Invalid client ID"
		}
		ids = append(ids, id)
	}
	return ids, ""
}

// parseClientTest reads an option that has one value. The caller negates the test of a NOT- form.
func (c *conn) parseClientTest(option string, arg []byte) (test clientTest, errText string) {
	name, negated := strings.CutPrefix(option, "not-")
	value := string(arg)
	n, isNumber := command.ParseInt(arg)
	switch name {
	case "skipme":
		if skip := command.IsWord(arg, "yes"); skip || command.IsWord(arg, "no") {
			return func(o *conn) bool { return !skip || o != c }, ""
		}
	case "type":
		t, errText := parseClientType(arg)
		return func(o *conn) bool { return o.clientType() == t }, errText
	case "user":
		if c.srv.users.Accounts().ByName[value] == nil {
			return nil, "ERR No such user '" + clipText(arg) + "'"
		}
		fallthrough
	case "addr", "laddr", "ip", "name", "lib-name", "lib-ver":
		return func(o *conn) bool { return value != "" && o.attribute(name) == value }, ""
	case "flags", "capa":
		if strings.Trim(value, filterLetters[name]) != "" {
			which := "provided"
			if negated {
				which = strings.ToUpper(option)
			}
			return nil, "ERR Unknown " + name + " found in the " + which + " filter: " + clipText(arg)
		}
		return func(o *conn) bool { return strings.Trim(value, o.attribute(name)) == "" }, ""
	case "db":
		if last := int64(c.srv.backend.Databases() - 1); !isNumber {
			errText = "ERR " + strings.ToUpper(option) + " is not an integer or out of range"
		} else if n < 0 || n > last {
			errText = fmt.Sprintf("ERR %s number should be between 0 and %d", strings.ToUpper(option), last)
		}
		return func(o *conn) bool { return o.Shared.DB.Load() == n }, errText
	case "maxage", "idle":
		if !isNumber {
			errText = "ERR " + name + " is not an integer or out of range"
		} else if n < 1 {
			errText = "ERR " + name + " should be greater than 0"
		}
		now := c.srv.now()
		if name == "idle" {
			return func(o *conn) bool { return o.idleSeconds(now) >= n }, errText
		}
		return func(o *conn) bool { return wholeSeconds(now.Sub(o.Shared.Created)) >= n }, errText
	}
	return nil, command.ErrSyntax
}

// filterLetters are the letters that Valkey accepts, including those that no connection has here.
var filterLetters = map[string]string{"flags": "OSMPxbtRBdcuAUreTIiEN", "capa": "r"}

// attribute returns the text that the filter of that name looks at. Any goroutine may call it.
func (c *conn) attribute(name string) string {
	sh := &c.Shared
	switch name {
	case "user":
		return sh.User.Load().Name
	case "addr":
		return c.Addr.String()
	case "laddr":
		return c.LAddr.String()
	case "ip":
		host, _ := topology.SplitAddr(c.Addr.String())
		return host
	case "flags":
		tracked, _ := c.srv.events.Tracker.Describe(c.w)
		return c.flagLetters(tracked)
	case "capa":
		if sh.Redirects.Load() {
			return "r"
		}
		return ""
	}
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	switch name {
	case "lib-name":
		return sh.LibName
	case "lib-ver":
		return sh.LibVer
	}
	return sh.Name
}

func (c *conn) idleSeconds(now time.Time) int64 {
	return wholeSeconds(now.Sub(time.Unix(0, c.Shared.LastUsed.Load())))
}

// clientKill handles both forms of CLIENT KILL. The old one takes an address and replies OK; the new one takes filters
// and replies with a count.
func clientKill(c *conn, args [][]byte) {
	old := len(args) == 3
	options := args[2:]
	if old {
		options = [][]byte{[]byte("addr"), args[2], []byte("skipme"), []byte("no")}
	}
	f, errText := c.parseClientFilter(options, true)
	if errText != "" {
		c.w.Error(errText)
		return
	}
	killed := int64(0)
	for _, o := range c.srv.sortedConns() {
		if !f.matches(o) {
			continue
		}
		killed++
		o.closeAfterReplyIf(c)
	}
	switch {
	case !old:
		c.w.Int(killed)
	case killed == 0:
		c.w.Error("ERR No such client")
	default:
		c.w.Simple("OK")
	}
}
