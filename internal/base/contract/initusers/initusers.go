// Package initusers has the ACL users that "redoubt init" gives a cluster beside the administrator, who is the user
// default. The rules are in the syntax of ACL SETUSER, without the state and the passwords, and no rule has a space in
// it. Release 1.2.0 accepts them too, and allows no more than this one does.
package initusers

import "github.com/redoubtdb/redoubt/internal/base/contract/clientuse"

// These name no keys. A selector such as (~config:notify-keyspace-events) allows a few harmless calls of a subcommand
// that is otherwise for operators. The selector has no commands, so it allows nothing in 1.2.0.
const (
	// EventsKey allows CONFIG GET and CONFIG SET of that one setting, which Spring Session sends at its start.
	EventsKey = "config:notify-keyspace-events"
	// ShardsKey allows REDOUBT SHARDS STATUS and CLIENTS, which the status and the check of shards need.
	ShardsKey = "shards:status"
)

// App is the user of applications, and AppRules lets it use all data but not operate the cluster.
//
// Clients find the leader with ROLE, and job queues list their workers with CLIENT LIST. Three commands for operators
// are not in @admin: MIGRATE connects from a node to any address, RESTORE-RECORD could spoil an interrupted restore,
// and MEMORY PURGE forces a garbage collection. With REDOUBT CONSISTENCY, an application whose password was revoked
// could go on reading at a node that is cut off.
const (
	App      = "app"
	AppRules = "~* &* +@all -@admin -migrate -restore-record -memory|purge -redoubt|consistency +role +client|list " +
		"(~" + EventsKey + ")"
)

// Monitor is the user of Prometheus, and MonitorRules lets it read the metrics and the members, but no data. The test
// write of "redoubt cluster check" deletes a key that does not exist.
const (
	Monitor      = "monitor"
	MonitorRules = "resetchannels %W~" + clientuse.CheckKeyPrefix + "* +info +ping +redoubt|status +del +asking " +
		"(~" + ShardsKey + ")"
)
