package route

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

const (
	keyspaceHeading = "# Keyspace\r\n"
	// infoDetourTimeMax is how long INFO keeps trying to count keys while slots are moving. After that, it answers with
	// an incomplete count. Libraries send INFO when they connect, so it must not wait long, even while a shard is down.
	infoDetourTimeMax = 500 * time.Millisecond
)

// info is the fan-out of INFO. The reply describes one node, except for the section Keyspace, which adds up the keys of
// all shards. If a shard's keys cannot be counted, a line of that section says so.
func info(f *fanOut) {
	whole := f.send(f.table().liveHome(), f.head().Raw)
	f.then(func() {
		switch {
		case whole.misrouted():
			f.restart(info)
		case whole.failed(), !strings.Contains(infoText(whole.reply), keyspaceHeading):
			f.answer(whole.reply)
		default:
			countKeys(f, whole.reply)
		}
	})
}

func countKeys(f *fanOut, whole relay.Reply) {
	if !f.table().Routed {
		return
	}
	var asked []*Owner
	var missing []string
	for _, o := range f.table().where(hasSlots) {
		if o.Shard.Led() {
			asked = append(asked, o)
		} else {
			missing = append(missing, o.ID)
		}
	}
	subrequests := f.sendEach(asked, owning([]byte("INFO"), []byte("keyspace")))
	f.then(func() {
		if anyMisrouted(subrequests) && f.now.Sub(f.began) < infoDetourTimeMax && f.retry(func() { countKeys(f, whole) }) {
			return
		}
		total := keyspace{}
		for _, e := range subrequests {
			if e.failed() {
				missing = append(missing, e.id)
			} else {
				total.add(infoText(e.reply))
			}
		}
		section := total.String()
		for _, id := range missing {
			section += "# The keys of shard " + id + " could not be counted\r\n"
		}
		f.answer(withKeyspace(whole, section))
	})
}

// infoText returns the text of a reply to INFO. In RESP3 that reply is a verbatim string, and the result then still
// begins with the format, "txt:".
func infoText(reply relay.Reply) string {
	_, text, _ := bytes.Cut(reply[:len(reply)-len("\r\n")], []byte("\r\n"))
	return string(text)
}

// withKeyspace takes a complete reply to INFO, and replaces the lines of its section Keyspace by the given lines.
func withKeyspace(whole relay.Reply, lines string) relay.Reply {
	before, rest, _ := strings.Cut(infoText(whole), keyspaceHeading)
	for strings.HasPrefix(rest, "db") {
		_, rest, _ = strings.Cut(rest, "\r\n")
	}
	text := before + keyspaceHeading + lines + rest
	return fmt.Appendf(nil, "%c%d\r\n%s\r\n", whole[0], len(text), text)
}

// keyspace has the totals over all shards for each database, by the number of the database.
type keyspace map[int]database

type database struct {
	keys, expires, subexpiry int64
	ttlSum                   float64
	hasSubexpiry             bool
}

func (k keyspace) add(text string) {
	for line := range strings.Lines(text) {
		var number int
		var keys, expires, ttl, subexpiry int64
		fields, _ := fmt.Sscanf(line, "db%d:keys=%d,expires=%d,avg_ttl=%d,subexpiry=%d", &number, &keys, &expires, &ttl, &subexpiry)
		if fields < 4 {
			continue
		}
		db := k[number]
		db.keys += keys
		db.expires += expires
		db.subexpiry += subexpiry
		db.ttlSum += float64(ttl) * float64(expires)
		db.hasSubexpiry = fields == 5
		k[number] = db
	}
}

func (k keyspace) String() string {
	var b strings.Builder
	for _, number := range slices.Sorted(maps.Keys(k)) {
		db := k[number]
		fmt.Fprintf(&b, "db%d:keys=%d,expires=%d,avg_ttl=%.0f", number, db.keys, db.expires, db.ttlSum/float64(max(db.expires, 1)))
		if db.hasSubexpiry {
			fmt.Fprintf(&b, ",subexpiry=%d", db.subexpiry)
		}
		b.WriteString("\r\n")
	}
	return b.String()
}
