package workload

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// askMembers sends the commands that cover all members at the standalone port (docs/adr/0058), while a channel has
// subscribers whose connections are named after it. Faults may hide any member, but none may be counted twice, and an
// id must not name another client. The value of notify-keyspace-events ends up in the digests that chaos compares.
func (w publish) askMembers(c *client, channel string, subscribersMax int) {
	if !c.begin() || c.portOf(c.addr) == c.addr {
		return
	}
	do := func(args ...string) (v respclient.Value) {
		if c.conn == nil {
			return v
		}
		v, err := c.conn.Do(args...)
		if err != nil {
			c.disconnect()
		}
		return v
	}
	do("CONFIG", "SET", "notify-keyspace-events", []string{"Ex", "Kg", "", "default"}[c.rng.IntN(4)])
	if v := do("PUBSUB", "NUMSUB", channel); len(v.Elems) == 2 && v.Elems[1].Int > int64(subscribersMax) {
		w.addViolations(fmt.Sprintf("%s: NUMSUB counts %d of %d subscribers", channel, v.Elems[1].Int, subscribersMax))
	}
	for line := range strings.Lines(do("CLIENT", "LIST", "NAME", channel).Str) {
		id, isClient := strings.CutPrefix(strings.Fields(line)[0], "id=")
		if !isClient {
			continue
		}
		for again := range strings.Lines(do("CLIENT", "LIST", "ID", id).Str) {
			if strings.HasPrefix(again, "id=") && !strings.Contains(again, " name="+channel+" ") {
				w.addViolations(fmt.Sprintf("%s: the id %s also names %s", channel, id, again))
			}
		}
	}
}
