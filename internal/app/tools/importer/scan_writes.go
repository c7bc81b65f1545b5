package importer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// unannounced are the writes for which Redis publishes no keyspace notification, as INFO commandstats names them.
var unannounced = []string{
	"flushall", "flushdb", "swapdb", "function|load", "function|delete", "function|flush", "function|restore",
	"ft.create", "ft.alter", "ft.dropindex", "ft.aliasadd", "ft.aliasupdate", "ft.aliasdel", "ft.synupdate",
}

// activity is what one master tells of its writes. A scan compares the activity before and after its work, because a
// scan has no stream from which to learn that it has missed a write.
type activity struct {
	calls map[string]string // the number of calls of each write command
	// changes counts the changes since the last save, which was at savedAt. Either is "" if the server does not tell.
	changes, savedAt string
	persistent       int // the keys without an expiry time
}

// readActivity returns the activity of each master, by address.
func (m *sourceMasters) readActivity(ctx context.Context) (map[string]activity, error) {
	all := map[string]activity{}
	for _, master := range m.Masters {
		c, err := m.fresh(ctx, master.Addr)
		if err != nil {
			return nil, err
		}
		section := func(name string) string { return strings.Join(c.words("INFO", name), "") }
		a := activity{
			calls: map[string]string{}, changes: c.Info["rdb_changes_since_last_save"], savedAt: c.Info["rdb_last_save_time"],
			persistent: persistentKeys(section("keyspace")),
		}
		for field, stats := range respclient.ParseInfo(section("commandstats")) {
			name := strings.ToLower(strings.TrimPrefix(field, "cmdstat_"))
			calls, _, _ := strings.Cut(stats, ",")
			spec := engine.Table.Lookup(argsOf(strings.Split(name, "|")...))
			if calls != "calls=0" && (spec != nil && spec.Is(command.Write) || slices.Contains(unannounced, name)) {
				a.calls[name] = calls
			}
		}
		all[master.Addr] = a
	}
	return all, nil
}

// writesSince names what has changed the master since an earlier activity. Neither measure will do alone: a save resets
// the count of changes, and a write command may change nothing, as when a worker polls an empty list.
func (a activity) writesSince(before activity) (names []string) {
	unsaved := a.savedAt == before.savedAt
	if a.changes != "" && a.changes == before.changes && unsaved {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(a.calls)) {
		if a.calls[name] != before.calls[name] {
			names = append(names, name)
		}
	}
	if len(a.calls) == 0 && a.changes != before.changes && a.changes != "0" {
		return []string{"unknown commands"}
	}
	return names
}

// checkNoMissedWrites fails if the source has taken writes since before that the scan cannot have seen. followed says
// whether the scan has had keyspace notifications. If there were no writes, the number of keys is compared instead.
func (c *keyCopier) checkNoMissedWrites(ctx context.Context, before map[string]activity, followed bool) error {
	after, err := c.source.readActivity(ctx)
	if err != nil {
		return err
	}
	quiet, persistent := true, 0
	for addr, a := range after {
		names := a.writesSince(before[addr])
		quiet, persistent = quiet && len(names) == 0, persistent+a.persistent
		names = slices.DeleteFunc(names, func(name string) bool { return followed && !slices.Contains(unannounced, name) })
		if len(names) > 0 {
			return c.im.loseLatest(fmt.Sprintf("%s has taken writes during the copy (%s), which the cluster may lack",
				addr, strings.Join(names, ", ")), "stop the writers and import again with --replace")
		}
	}
	if quiet && c.persistent < persistent {
		c.im.noteLoss("the source has %d keys without an expiry time, but only %d were copied", persistent, c.persistent)
	}
	return nil
}
