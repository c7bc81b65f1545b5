package clientcmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// filter selects connections for CLIENT LIST and CLIENT KILL. The options are those of Valkey 9. Where its errors
// differ from those of Redis 7.0, the latter are used.
type filter struct {
	tests map[string]clientTest // by option, so that a repeated option replaces the earlier one
	ids   []int64               // the arguments of ID
}

type clientTest func(Client) bool

func (f *filter) matches(o Client) bool {
	for _, test := range f.tests {
		if !test(o) {
			return false
		}
	}
	return true
}

// parseFilter reads the options in order, so that the first wrong one decides the error.
func (e Env) parseFilter(args [][]byte, kill bool) (f filter, errText string) {
	f.tests = map[string]clientTest{"skipme": func(o Client) bool { return !kill || o.Session != e.Session }}
	for len(args) > 0 {
		option := strings.ToLower(string(args[0]))
		name, negated := strings.CutPrefix(option, "not-")
		if len(args) < 2 || negated && (name == "skipme" || name == "maxage" || name == "idle") {
			return f, command.ErrSyntax
		}
		var test clientTest
		if name == "id" {
			var ids []int64
			ids, errText = parseIDs(args[1:], kill)
			if !negated {
				f.ids = ids
			}
			sorted := slices.Sorted(slices.Values(ids))
			test = func(o Client) bool {
				_, found := slices.BinarySearch(sorted, e.shownID(o.Session.ID()))
				return found
			}
			args = args[1+len(ids):]
		} else {
			test, errText = e.parseTest(option, args[1])
			args = args[2:]
		}
		if errText != "" {
			return f, errText
		}
		f.tests[option] = func(o Client) bool { return test(o) != negated }
	}
	return f, ""
}

// parseIDs reads the numbers that args begin with.
func parseIDs(args [][]byte, kill bool) (ids []int64, errText string) {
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

// parseTest reads an option that has one value. The caller negates the test of a NOT- form.
func (e Env) parseTest(option string, arg []byte) (test clientTest, errText string) {
	name, negated := strings.CutPrefix(option, "not-")
	value := string(arg)
	n, isNumber := command.ParseInt(arg)
	switch name {
	case "skipme":
		if skip := command.IsWord(arg, "yes"); skip || command.IsWord(arg, "no") {
			return func(o Client) bool { return !skip || o.Session != e.Session }, ""
		}
	case "type":
		t, errText := parseClientType(arg)
		return func(o Client) bool { return o.clientType() == t }, errText
	case "user":
		if e.Users.Accounts().ByName[value] == nil {
			return nil, "ERR No such user '" + commands.Clip(arg) + "'"
		}
		fallthrough
	case "addr", "laddr", "ip", "name", "lib-name", "lib-ver":
		return func(o Client) bool { return value != "" && e.attribute(o, name) == value }, ""
	case "flags", "capa":
		if strings.Trim(value, filterLetters[name]) != "" {
			which := "provided"
			if negated {
				which = strings.ToUpper(option)
			}
			return nil, "ERR Unknown " + name + " found in the " + which + " filter: " + commands.Clip(arg)
		}
		return func(o Client) bool { return strings.Trim(value, e.attribute(o, name)) == "" }, ""
	case "db":
		if last := int64(e.Backend.Databases() - 1); !isNumber {
			errText = "ERR " + strings.ToUpper(option) + " is not an integer or out of range"
		} else if n < 0 || n > last {
			errText = fmt.Sprintf("ERR %s number should be between 0 and %d", strings.ToUpper(option), last)
		}
		return func(o Client) bool { return o.Session.Shared.DB.Load() == n }, errText
	case "maxage", "idle":
		if !isNumber {
			errText = "ERR " + name + " is not an integer or out of range"
		} else if n < 1 {
			errText = "ERR " + name + " should be greater than 0"
		}
		now := e.Now()
		if name == "idle" {
			return func(o Client) bool { return o.idleSeconds(now) >= n }, errText
		}
		return func(o Client) bool { return wholeSeconds(now.Sub(o.Session.Shared.Created)) >= n }, errText
	}
	return nil, command.ErrSyntax
}

// filterLetters are the letters that Valkey accepts, including those that no connection has here.
var filterLetters = map[string]string{"flags": "OSMPxbtRBdcuAUreTIiEN", "capa": "r"}

// attribute returns the text that the filter of that name looks at. Any goroutine may call it.
func (e Env) attribute(o Client, name string) string {
	sh := &o.Session.Shared
	switch name {
	case "user":
		return sh.Who.User.Load().Name
	case "addr":
		return o.Session.Addr.String()
	case "laddr":
		return o.Session.LAddr.String()
	case "ip":
		host, _ := topology.SplitAddr(o.Session.Addr.String())
		return host
	case "flags":
		tracked, _ := e.Events.Tracker.Describe(o.Writer)
		return e.flagLetters(o, tracked)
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

func (o Client) idleSeconds(now time.Time) int64 {
	return wholeSeconds(now.Sub(time.Unix(0, o.Session.Shared.LastUsed.Load())))
}

// kill handles both forms of CLIENT KILL. The old one takes an address and replies OK; the new one takes filters and
// replies with a count.
func (e Env) kill(w *wire.Writer, args [][]byte) {
	old := len(args) == 3
	options := args[2:]
	if old {
		options = [][]byte{[]byte("addr"), args[2], []byte("skipme"), []byte("no")}
	}
	f, errText := e.parseFilter(options, true)
	if errText != "" {
		w.Error(errText)
		return
	}
	killed := e.killHere(f)
	if !old || killed == 0 { // The old form means one client, and a proxy may use its address towards several nodes.
		killed += members.Total(e.askOthers(f.ids, members.Question{Topic: members.KillClients, Args: options}))
	}
	switch {
	case !old:
		w.Int(killed)
	case killed == 0:
		w.Error("ERR No such client")
	default:
		w.Simple("OK")
	}
}

// killHere closes the clients of this node that match, and counts them.
func (e Env) killHere(f filter) (killed int64) {
	for _, o := range e.Clients.All() {
		if !f.matches(o) {
			continue
		}
		killed++
		if o.Session == e.Session {
			e.Session.Quit = true
		} else {
			o.Conn.CloseAfterReply()
		}
	}
	return killed
}
