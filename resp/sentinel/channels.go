package sentinel

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

// channels are those of a Redis Sentinel. Libraries also subscribe to some that Events never uses. A sign at the
// beginning would not tell them apart, since applications name channels after phone numbers too.
var channels = append(strings.Fields(`
	+switch-master +reset-master +redirect-to-master +monitor -monitor +set +reboot +new-epoch +tilt -tilt
	+sdown -sdown +odown -odown +role-change -role-change
	+sentinel -dup-sentinel +sentinel-address-switch +sentinel-address-update
	+slave +convert-to-slave +fix-slave-config +selected-slave +promoted-slave
	+slave-reconf-sent +slave-reconf-inprog +slave-reconf-done +replica-reconf-done
	+try-failover +vote-for-leader +elected-leader +config-update-from +failover-detected +failover-end
	+failover-end-for-timeout +failover-state-select-slave +failover-state-send-slaveof-noone
	+failover-state-wait-promotion +failover-state-reconf-slaves
	-failover-abort-not-elected -failover-abort-no-good-slave`),
	HelloChannel,
	"switch-master", // node-redis asks for it without the sign.
)

// IsChannel reports whether a channel is one of Sentinel's.
func IsChannel(name string) bool { return slices.Contains(channels, name) }

// IsPattern reports whether a pattern is meant for Sentinel's channels alone, as "[-+]sdown" is.
func IsPattern(pattern string) bool {
	matches := func(channel string) bool { return glob.Match(pattern, channel, false) }
	return !strings.ContainsAny(pattern, "*?") && slices.ContainsFunc(channels, matches)
}
