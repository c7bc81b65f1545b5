package main

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// A setting can be stored and reported although the code that acts on it never hears of the change. So each setting that
// can change at run time, and can delete or refuse data, has a trial: it changes that setting alone on a running node, and
// looks at what clients get.
var settingTrials = map[string]func(*trial){
	"maxmemory":              tryMaxmemory,
	"maxmemory-evict-keys":   tryEvictKeys,
	"maxmemory-policy":       tryPolicy,
	"maxmemory-samples":      trySamples,
	"lfu-log-factor":         tryLFUFactor,
	"lfu-decay-time":         tryLFUDecay,
	"active-expire-enabled":  tryActiveExpiry,
	"notify-keyspace-events": tryKeyspaceEvents,
	"archive-retention":      tryRetention,
	"archive-interval":       tryArchiveInterval,

	"appendfsync":              tryAppendfsync,
	"lose-acknowledged-writes": tryLosingWrites,
	"min-replicas-to-write":    tryMinReplicas,
	"min-replicas-max-lag":     tryReplicaLag,
	"replica-serve-stale-data": tryStaleData,
	"follower-writes":          tryFollowerWrites,
	"cluster-enforce-slots":    tryEnforcedSlots,
	"script-max-steps":         tryScriptSteps,

	"proto-max-bulk-len":         tryBulkLimit,
	"client-query-buffer-limit":  tryQueryLimit,
	"client-output-buffer-limit": tryOutputLimit,
	"maxmemory-clients":          tryClientMemory,
	"maxclients":                 tryMaxClients,
	"timeout":                    tryIdleTimeout,
	"requirepass":                tryPassword,
	"tracking-table-max-keys":    tryTrackedKeys,
	"acl-pubsub-default":         tryChannelsDefault,

	"redis-version":        tryRedisVersion,
	"sentinel-master-name": tryMasterName,
}

// settingsWithoutTrial has the other settings that can change at run time, by the reason why they need no trial.
var settingsWithoutTrial = map[string]string{
	"it changes only what is logged or reported": `loglevel slowlog-log-slower-than slowlog-max-len acllog-max-len
		commandlog-request-larger-than commandlog-reply-larger-than commandlog-large-request-max-len
		commandlog-large-reply-max-len latency-monitor-threshold latency-tracking latency-tracking-info-percentiles
		cluster-slot-stats-enabled compare-interval http-open-metrics http-pprof hide-user-data-from-log`,
	"it changes only how clients find a node": `replica-announce-ip replica-announce-port cluster-announce-ip
		cluster-announce-port cluster-announce-tls-port cluster-announce-hostname cluster-preferred-endpoint-type
		sentinel-open-discovery`,
	"it changes only which node leads": `zone leader-zones replica-priority`,
	"it limits a wait, and deletes nothing": `write-timeout-ms handover-timeout-ms shutdown-timeout
		shutdown-quorum-timeout busy-reply-threshold tcp-keepalive`,
	"it changes only how fresh a read is": `read-consistency follower-read-consistency`,
	"it concerns members, and leaves the data as they are": `cluster-size auto-finalize-upgrade masterauth
		masterauth-alternate masteruser`,
	"it concerns only the link to a Redis": `repl-backlog-size repl-backlog-ttl repl-ping-replica-period repl-timeout
		repl-module-types repl-lose-field-ttls repl-lose-stream-state import-tls`,
	"it decides who is let in, whatever the data": `protected-mode tls-cert-file tls-key-file
		tls-key-file-pass tls-client-cert-file tls-client-key-file tls-client-key-file-pass tls-ca-cert-file tls-ca-cert-dir
		tls-auth-clients tls-auth-clients-user tls-protocols tls-ciphers tls-ciphersuites tls-session-caching
		tls-session-cache-timeout node-allow-plain-text`,
	"it has only one value": `bind-source-addr`,
}

//test:core
func TestEachChangeableSettingIsTriedOrExcused(t *testing.T) {
	listed := map[string]int{}
	for name := range settingTrials {
		listed[name]++
	}
	for _, names := range settingsWithoutTrial {
		for name := range strings.FieldsSeq(names) {
			listed[name]++
		}
	}
	for _, section := range config.Sections {
		for _, s := range section.Settings {
			if s.NoEffect != "" || s.Change == config.OnRestart || s.Change == config.Never {
				continue
			}
			if listed[s.Name] != 1 {
				t.Errorf("%s can change at run time, so it must be once in either settingTrials or settingsWithoutTrial", s.Name)
			}
			delete(listed, s.Name)
		}
	}
	for name := range listed {
		t.Errorf("%s is listed, but is no setting that can change at run time", name)
	}
	for _, name := range keptsettings.Names {
		// A simulation has no kernel that probes, and its clock stands still while a script runs.
		if settingTrials[name] == nil && name != "tcp-keepalive" && name != "busy-reply-threshold" {
			t.Errorf("%s is kept in the log, so it needs a trial", name)
		}
	}
}

//test:core
func TestChangedSettingsTakeEffect(t *testing.T) {
	t.Parallel()
	runTrials(t, slices.Sorted(maps.Keys(settingTrials)), false)
}

// Until an upgrade is final each node has its own values. Those reach the code that acts on them by another way than the
// values from the log do.
//
//test:core
func TestChangedSettingsTakeEffectDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	runTrials(t, append(slices.Clip(keptsettings.Names), keptsettings.Password), true)
}

func runTrials(t *testing.T, settings []string, upgrading bool) {
	for _, name := range settings {
		if try := settingTrials[name]; try != nil {
			t.Run(name, func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T, bed testbed) {
					if upgrading {
						bed = atLevel18{bed}
					}
					try(&trial{T: t, bed: bed, setting: name, kept: !upgrading})
				})
			})
		}
	}
}

// trial is the test of one setting.
type trial struct {
	*testing.T
	bed     testbed
	setting string
	kept    bool // whether the cluster keeps its settings in the log
}

// form starts a cluster, whose first node leads.
func (tr *trial) form(size int, flags ...string) []*bedNode {
	tr.Helper()
	nodes := formCluster(tr.bed, size, flags...)
	nodes[0].await("the node knows where its settings are", func() bool {
		view, err := nodes[0].admin().SettingsView(tr.Context(), nodes[0].resp)
		return err == nil && !view.Behind && (view.State != nil) == tr.kept
	})
	return nodes
}

// start starts a cluster of one node.
func (tr *trial) start(flags ...string) *bedNode {
	tr.Helper()
	return tr.form(1, flags...)[0]
}

// set changes the trial's setting.
func (tr *trial) set(n *bedNode, value string) {
	tr.Helper()
	n.expect("OK", "CONFIG", "SET", tr.setting, value)
}
