package route

import (
	"crypto/sha1"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// modelShard is a shard, as far as a Router can tell. The values are the world's, and it serves those of its slots.
type modelShard struct {
	id               string
	relay            relay.Shard
	owned            slots.Set
	down, closesIdle bool
	follows          string // is link.Table.Follows
	links            []*modelLink
	scripts          map[string]string
	// ran has the commands that it has run, and replies replaces the reply to those with a name.
	ran     []string
	replies map[string]string
	// arrived counts the commands that it has got, by their names. That of REDOUBT LINK is its subcommand.
	arrived map[string]int
	// trips counts how often a connection that had answered everything has got more.
	trips int
}

func (s *modelShard) Relay() *relay.Shard { return &s.relay }
func (s *modelShard) Led() bool           { return !s.down }
func (s *modelShard) ClosesIdle() bool    { return s.closesIdle }

func (s *modelShard) owns(digest string) bool {
	return digest == fmt.Sprint(link.Digest(s.owned.String()))
}

type modelLink struct {
	batch   int64
	settled bool
	replies []string
}

func (l *modelLink) reach(batch int64) {
	if batch > l.batch {
		*l = modelLink{batch: batch}
	}
}

// modelConn is a node's end of a connection.
type modelConn struct {
	world *world
	shard *modelShard
	input [][]string

	mode, db string
	watched  map[string]string
	queue    [][]string // is nil outside of MULTI
	dirty    bool       // A command of the queue was refused.
	channels []string

	tracker modelTracker

	link                  *modelLink
	batch, position, size int64
}

const (
	ok        = "+OK\r\n"
	elsewhere = "-" + link.ErrElsewhere + " #1\r\n"
)

// messagePrefix marks a PUBLISH among the world's appended values.
const messagePrefix = "message "

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func list(replies ...string) string {
	return fmt.Sprintf("*%d\r\n%s", len(replies), strings.Join(replies, ""))
}

func digestOf(source string) string { return scriptID(sha1.Sum([]byte(source))).String() }

// ready reports whether there is a command that does not have to wait.
func (c *modelConn) ready() bool {
	if len(c.input) == 0 || c.shard.down {
		return c.tracker.pushes != "" && !c.shard.down
	}
	args := c.input[0]
	return args[0] != "BLPOP" || c.world.values[args[1]] != "" || c.checkSlots(args) != ""
}

// run sends the invalidations that wait, or else executes the next command. As at a node, the invalidation for the
// connection's own write follows the reply at once.
func (c *modelConn) run() (sent string) {
	if c.tracker.pushes == "" {
		args := c.input[0]
		c.input = c.input[1:]
		sent = c.execute(args)
		c.tracker.chosen = c.tracker.chosen && (c.queue != nil || args[0] == "CLIENT" || args[0] == "REDOUBT")
	}
	sent += c.tracker.pushes
	c.tracker.pushes = ""
	return sent
}

func (c *modelConn) execute(args []string) string {
	name := args[0]
	if name == "REDOUBT" {
		name = args[2]
	}
	c.shard.arrived[name]++
	if reply, replaced := c.shard.replies[name]; replaced {
		if c.queue != nil {
			c.dirty = true
		} else if name != "MULTI" {
			c.position++
		}
		return reply
	}
	passes := c.queue == nil && (link.Passes(strings.ToLower(name)) || name == "CLIENT" && args[1] == "CACHING")
	if passes { // It counts as a unit of its batch, but takes no position.
		c.size--
	}
	switch args[0] {
	case "REDOUBT":
		return c.runLink(args[2:])
	case "AUTH", "HELLO":
	case "CLIENT":
		return c.tracker.configure(args[1:])
	case "RESET":
		c.tracker = modelTracker{}
		c.db = ""
	case "SELECT":
		c.db = strings.TrimPrefix(args[1], "0")
	case "WATCH":
		if len(args) == 1 {
			return "-ERR wrong number of arguments\r\n"
		}
		if refusal := c.checkSlots(args); refusal != "" {
			return refusal
		}
		c.watched[args[1]] = c.world.values[args[1]]
	case "MULTI":
		if c.queue != nil {
			return "-ERR MULTI calls can not be nested\r\n"
		}
		c.queue = [][]string{}
	case "DISCARD":
		if c.queue == nil {
			return "-ERR DISCARD without MULTI\r\n"
		}
		c.endTransaction()
	case "UNWATCH":
		c.endTransaction()
	case "EXEC":
		defer c.endTransaction()
		return c.runUnit(args, c.refusalOfExec())
	default:
		if passes {
			return c.apply(args)
		}
		if c.queue == nil {
			return c.runUnit(args, c.checkSlots(args))
		}
		if args[0] == "GET" && len(args) != 2 {
			c.dirty = true
			return "-ERR wrong number of arguments\r\n"
		}
		c.queue = append(c.queue, args)
		return "+QUEUED\r\n"
	}
	return ok
}

func (c *modelConn) refusalOfExec() string {
	if c.queue == nil {
		return "-ERR EXEC without MULTI\r\n"
	}
	refusal := c.checkSlots(c.queue...)
	if refusal == "" && c.dirty {
		return "-EXECABORT Transaction discarded because of previous errors.\r\n"
	}
	return refusal
}

func (c *modelConn) endTransaction() {
	c.dirty = false
	c.queue = nil
	clear(c.watched)
}

func (c *modelConn) runLink(args []string) string {
	s := c.shard
	switch args[0] {
	case "HELLO":
		text, _ := json.Marshal(link.Hello{Seal: " #1"})
		return bulk(string(text))
	case "ROUTES":
		c.mode = args[1]
	case "OPEN":
		s.links = append(s.links, new(modelLink))
		return string(integer(int64(len(s.links) - 1)))
	case "NEXT":
		c.link, c.batch, c.position, c.size = s.links[parseInt(args[1])], parseInt(args[2]), 0, parseInt(args[3])
	case "SETTLE":
		l := s.links[parseInt(args[1])]
		l.reach(parseInt(args[2]))
		l.settled = true
		return list(l.replies...)
	case "SHARDS":
		view := link.Table{Follows: s.follows}
		for _, other := range c.world.shards {
			view.Shards = append(view.Shards, link.Shard{ID: other.id, Cluster: other.id})
		}
		text, _ := json.Marshal(view)
		return bulk(string(text))
	case "PIN":
		if !s.owns(args[2]) {
			return elsewhere
		}
	case "OWNING":
		if !s.owns(args[1]) || !slices.Contains(c.world.shards, s) {
			return c.runUnit(args[2:], elsewhere)
		}
		return c.runUnit(args[2:], "")
	}
	return ok
}

func (c *modelConn) checkSlots(calls ...[]string) (refusal string) {
	slot := command.NoSlot
	for _, call := range calls {
		var args [][]byte
		for _, arg := range call {
			args = append(args, []byte(arg))
		}
		slot = command.JoinSlots(slot, commands().Lookup(args).Slot(args))
	}
	switch {
	case len(c.world.shards) == 1 && c.shard == c.world.shards[0]:
	case c.mode == "plain", slot >= 0 && !c.shard.owned.Has(slot):
		return elsewhere
	case slot == command.CrossSlot:
		return "-" + command.ErrCrossSlot + "\r\n"
	}
	return ""
}

// runUnit runs what takes a position in a batch, unless there is a refusal.
func (c *modelConn) runUnit(args []string, refusal string) string {
	position := c.position
	c.position++
	if refusal != "" {
		return refusal
	}
	if position >= c.size {
		return c.apply(args)
	}
	l := c.link
	if position == 0 {
		l.reach(c.batch)
	}
	if l.batch != c.batch || int64(len(l.replies)) != position || l.settled {
		return "-" + link.ErrSkipped + " #1\r\n"
	}
	l.replies = append(l.replies, c.apply(args))
	return l.replies[position]
}

func (c *modelConn) apply(args []string) string {
	c.shard.ran = append(c.shard.ran, strings.Join(args, " "))
	values := c.world.values
	var replies []string
	switch args[0] {
	case "APPEND":
		c.world.appended = append(c.world.appended, args[2])
		values[args[1]] += args[2] + c.db
		c.world.invalidate(c.shard, args[1])
		return bulk(values[args[1]])
	case "PING":
		return "+PONG\r\n"
	case "PUBLISH":
		c.world.appended = append(c.world.appended, messagePrefix+args[2])
		return ok
	case "GET", "BLPOP", "LPOP":
		c.tracker.read(args[1])
		return bulk(values[args[1]])
	case "MGET":
		for _, key := range args[1:] {
			c.tracker.read(key)
			replies = append(replies, bulk(values[key]))
		}
	case "MSET":
		for pair := range slices.Chunk(args[1:], 2) {
			values[pair[0]] = pair[1]
		}
		return ok
	case "DEL":
		return string(integer(int64(len(args) - 1)))
	case "EXEC":
		for key, value := range c.watched {
			if values[key] != value {
				return "*-1\r\n"
			}
		}
		for _, queued := range c.queue {
			replies = append(replies, c.apply(queued))
		}
	case "EVAL", "EVALSHA", "SCRIPT":
		return c.applyScript(args)
	default:
		return c.applyKeyless(args)
	}
	return list(replies...)
}

func (c *modelConn) applyKeyless(args []string) (reply string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(c.world.values)), func(key string) bool {
		return !c.shard.owned.Has(slots.Of([]byte(key)))
	})
	switch name := strings.ToLower(args[0]); {
	case name == "keys":
		for i, key := range keys {
			keys[i] = bulk(key)
		}
		return list(keys...)
	case name == "dbsize":
		return string(integer(int64(len(keys))))
	case name == "info":
		return bulk(keyspaceHeading + "db0:keys=" + strconv.Itoa(len(keys)) + ",expires=1,avg_ttl=10\r\n\r\n# Next\r\n")
	case strings.HasSuffix(name, "unsubscribe"):
		for ; len(c.channels) > 0; c.channels = c.channels[1:] {
			reply += list(bulk(name), bulk(c.channels[0]), string(integer(int64(len(c.channels)-1))))
		}
	case strings.HasSuffix(name, "subscribe"):
		for _, channel := range args[1:] {
			c.channels = append(c.channels, channel)
			reply += list(bulk(name), bulk(channel), string(integer(int64(len(c.channels)))))
		}
	default:
		return ok
	}
	return reply
}

func (c *modelConn) applyScript(args []string) string {
	scripts := c.shard.scripts
	switch {
	case args[0] == "EVAL":
		scripts[digestOf(args[1])] = args[1]
	case args[1] == "LOAD":
		scripts[digestOf(args[2])] = args[2]
	case args[1] == "FLUSH":
		clear(scripts)
	case args[1] == "EXISTS":
		return list(string(integer(int64(min(len(scripts[args[2]]), 1)))))
	case args[1] == "SHOW" && scripts[args[2]] != "":
		return bulk(scripts[args[2]])
	case scripts[args[1]] == "":
		return "-NOSCRIPT No matching script.\r\n"
	}
	return ok
}
