package checklist

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const day = 24 * time.Hour

// readyCluster has one shard of three nodes, with nothing amiss.
func readyCluster() *survey {
	st := &cluster.ClusterStatus{Level: 12, Archive: &cluster.ArchiveStatus{LastWrite: (100 * day).Milliseconds()}}
	st.Archive.To.Index = 9
	st.Archive.Evidence.Drill.Passed, st.Archive.Evidence.Drill.At = true, (99 * day).Milliseconds()
	for _, id := range []string{"a", "b", "c"} {
		st.Members = append(st.Members, cluster.MemberStatus{
			ID: id, RaftAddr: id + ":7379", Voter: true, State: "follower", Zone: id, LogSync: "always", Version: "1", Level: 12,
		})
		st.Zones = append(st.Zones, cluster.ZoneStatus{Name: id, Cost: cluster.CostNothing})
	}
	s := new(survey)
	s.addShard("", st)
	for _, n := range s.shards[0].nodes {
		n.defaultUser = []string{"on"}
		n.info = map[string]string{
			"maxmemory": "400", "maxmemory_policy": "noeviction", "total_system_memory": "1000", "used_memory": "100",
			"raft_disk_free_bytes": "1000", "connected_clients": "1", "maxclients": "100",
		}
		n.settings = map[string]string{"port": "0", "http-port": "8379", "http-bind": "*", "http-tls": "yes", "node-tls": "yes",
			"enable-debug-command": "no"}
	}
	return s
}

// amiss lists the items that are neither OK nor unchecked.
func amiss(r *Report) string {
	var all []string
	for _, it := range r.Items {
		if it.Verdict != OK && it.Verdict != Unchecked {
			all = append(all, fmt.Sprint(it.Name, "=", it.Verdict))
		}
	}
	return strings.Join(all, " ")
}

func TestItems(t *testing.T) {
	var (
		s  *survey
		sh *shard
		n  *node
	)
	everywhere := func(name, value string) {
		for _, n := range sh.nodes {
			n.settings[name] = value
		}
	}
	nopass := []string{"on", "nopass"}
	tried := make(map[string]bool)
	for i, c := range []struct {
		want   string
		change func()
	}{
		{"", func() {}},
		{"health=failed", func() { s.unhealthy = errors.New("no leader") }},
		{"health=warning", func() { n.Problems = []string{"its clock is ahead"} }},
		{"health=warning", func() { n.Drained = true }},
		{"archive=failed", func() {
			n.Problems, n.Findings = []string{"why"}, []finding.Finding{{Topic: finding.Archive, Text: "why"}}
		}},
		{"voters=failed", func() { n.Voter = false }},
		{"voters=warning", func() { d := *n; d.RaftAddr = "d:7379"; sh.nodes = append(sh.nodes, &d) }},
		{"hosts=failed", func() { n.RaftAddr = "a:7380" }},
		{"hosts=failed", func() { n.RaftAddr, sh.nodes[0].RaftAddr = "127.0.0.2:1", "[::1]:1" }},
		{"certificates=failed", func() { n.Findings = []finding.Finding{{Topic: finding.Certificates, Text: "why"}} }},
		{"addresses=failed", func() { n.Findings = []finding.Finding{{Topic: finding.Addresses, Text: "why"}} }},
		{"zones=warning", func() { n.Zone = "" }},
		{"zones=warning", func() { sh.status.Zones[0].Cost = cluster.CostAvailability }},
		{"zones=unknown", func() { sh.status.Zones = nil }},
		{"version=warning", func() { n.Version = "2" }},
		{"version=warning", func() { sh.status.Level = 11 }},
		{"settings=failed", func() { n.settings["raft-profile"] = "wan" }},
		{"settings=failed", func() { sh.status.Differences = []cluster.SettingDifference{{Name: "requirepass"}} }},
		{"settings=failed", func() { n.IgnoredSettings = []string{"aclfile"} }},
		{"bootstrap=warning", func() { n.settings["bootstrap"] = "yes" }},
		{"bootstrap=warning", func() { n.settings["bootstrap-force"] = "yes" }},
		{"durability=failed", func() { n.LogSync = "everysec" }},
		{"durability=failed", func() { n.LogSync = "memory" }},
		{"durability=unknown", func() { n.LogSync = "" }},
		{"consistency=warning", func() { n.settings["read-consistency"] = "stale" }},
		{"consistency=warning", func() { n.settings["read-consistency"] = "lease" }},
		{"consistency=warning", func() { n.settings["follower-read-consistency"] = "local" }},
		{"consistency=warning", func() { n.settings["replica-serve-stale-data"] = "yes" }},
		{"consistency=warning", func() { n.settings["compare-interval"] = "0" }},
		{"memory=failed", func() { n.info["maxmemory"] = "0" }},
		{"", func() { n.info["maxmemory"], n.info["maxmemory_budget"] = "0", "700" }},
		{"memory=warning", func() { n.info["maxmemory"] = "600" }},
		{"memory=warning", func() { n.info["maxmemory_budget"] = "110" }},
		{"eviction=warning", func() { n.info["maxmemory_policy"], n.info["used_memory"] = "allkeys-lru", "400" }},
		{"disk=failed", func() { n.DiskLow = true }},
		{"disk=warning", func() { n.DiskSlow = true }},
		{"disk=warning", func() { n.info["raft_disk_free_bytes"] = "199" }},
		{"clocks=warning", func() { n.info["raft_clock_skew_ms"] = "501" }},
		{"clocks=failed", func() { s.shardFindings = []finding.Finding{{Topic: finding.Clocks, Text: "why"}} }},
		{"connections=warning", func() { n.info["connected_clients"] = "91" }},
		{"password=failed", func() { n.defaultUser = nopass }},
		{"", func() { n.defaultUser = []string{"off", "nopass"} }},
		{"password=failed", func() { n.defaultUser, n.settings["tls-auth-clients"] = nopass, "yes" }}, // by the console
		{"metrics=warning", func() { n.defaultUser, n.settings["tls-auth-clients"], n.settings["http-bind"] = nopass, "yes", "::1" }},
		{"password=unknown", func() { n.userErr = errors.New("NOPERM") }},
		{"client-tls=warning", func() { n.settings["port"] = "6379" }},
		{"client-tls=warning", func() { n.settings["standalone-port"] = "6380" }},
		{"client-tls=warning", func() { n.settings["http-api-port"] = "8079" }},
		{"client-tls=warning", func() { n.settings["http-tls"] = "no" }},
		{"node-tls=warning", func() { everywhere("node-tls", "no") }},
		{"node-tls=failed", func() { everywhere("node-tls", "no"); n.settings["node-allow-insecure"] = "yes" }},
		{"debug=warning", func() { n.settings["enable-debug-command"] = "local" }},
		{"archive=failed drill=warning", func() { sh.status.Archive = nil }},
		{"archive=failed", func() { sh.status.Archive.Error = "access denied" }},
		{"archive=failed", func() { sh.status.Archive.To.Index = 0 }},
		{"archive=unknown", func() { sh.status.Archive.Evidence.Unlisted = true }},
		{"archive=unknown", func() { sh.status.Archive.Evidence.Unconfirmed = "b" }},
		{"archive=unknown", func() { sh.status.Archive.Evidence.Searching = true }},
		{"archive=unknown", func() { sh.status.Archive.State = "starting" }},
		{"archive=warning drill=warning", func() { sh.listing = listing{err: errors.New("NOPERM"), refused: true} }},
		{"archive=warning", func() { sh.listing.lostUntil = 1 }},
		{"", func() { sh.status.Archive.Notes = []string{"cleanup starts later"} }},
		{"archive=warning", func() { sh.status.Archive.Evidence.Predecessor, sh.status.Archive.Notes = "x1", []string{"x1"} }},
		{"archive=warning", func() { sh.status.Archive.GapCount = 1 }},
		{"drill=warning", func() { sh.status.Archive.LastWriteAge = 8 * day }},
		{"drill=warning", func() { sh.status.Archive.Evidence.Drill.Passed = false }},
		{"", func() { neverDrilled(sh.status.Archive, day/2, 7*day) }},
		{"drill=warning", func() { neverDrilled(sh.status.Archive, day, 7*day) }},
		{"drill=warning", func() { neverDrilled(sh.status.Archive, day/2, day/2) }},
		{"drill=failed", func() { sh.status.Archive.Evidence.DrillFailed = 1 }},
		{"metrics=warning", func() { n.settings["http-port"] = "0" }},
		{"metrics=warning", func() { n.settings["http-bind"] = "127.0.0.1" }},
	} {
		s = readyCluster()
		sh = s.shards[0]
		n = sh.nodes[2]
		c.change()
		r := judge(s, nil)
		ready := !strings.Contains(c.want, "failed") && !strings.Contains(c.want, "unknown")
		if got := amiss(r); got != c.want || r.Ready != ready {
			t.Errorf("case %d: %q, ready %v; want %q", i, got, r.Ready, c.want)
		}
		name, _, _ := strings.Cut(c.want, "=")
		tried[name] = true
		if r := judge(s, []string{name}); !r.Ready {
			t.Errorf("case %d: without %s, %v block", i, name, r.Blockers)
		}
	}
	for _, it := range items {
		if it.check != nil && !tried[it.name] {
			t.Errorf("no case makes %s fail", it.name)
		}
	}
}

func TestNothingPassesUnseen(t *testing.T) {
	s := readyCluster()
	s.addShard("0123456789", nil)
	for _, it := range judge(s, nil).Items {
		if it.Verdict != Unknown && it.Verdict != Unchecked {
			t.Errorf("%s is %s although a shard did not answer", it.Name, it.Verdict)
		}
	}
}

func TestEqualFindingsShareALine(t *testing.T) {
	s := readyCluster()
	s.shards[0].nodes[0].settings["http-port"], s.shards[0].nodes[2].settings["http-port"] = "0", "0"
	for _, it := range judge(s, nil).Items {
		if want := []string{"a, c: http-port is not set"}; it.Name == "metrics" && !slices.Equal(it.Findings, want) {
			t.Errorf("%q, want %q", it.Findings, want)
		}
	}
}

func TestSettingsExist(t *testing.T) {
	for _, name := range ownSettings {
		if s, known := config.Lookup(name); !known || s.Sensitive {
			t.Errorf("%s is no setting, or a secret", name)
		}
	}
}

func TestPageHasTheItems(t *testing.T) {
	checked, unchecked, _ := strings.Cut(testenv.ReadText(t, "../../../../docs/operate/PRODUCTION.md"), "## Unchecked")
	for part, hasCheck := range map[string]bool{checked: true, unchecked: false} {
		var got, want []string
		for _, m := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|").FindAllStringSubmatch(part, -1) {
			got = append(got, m[1])
		}
		for _, it := range items {
			if (it.check != nil) == hasCheck {
				want = append(want, it.name)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the page has %v, the checklist %v", got, want)
		}
	}
}

func TestEveryTopicIsAnItem(t *testing.T) {
	for _, topic := range finding.Topics {
		s := readyCluster()
		s.shards[0].nodes[0].Findings = []finding.Finding{{Topic: topic}}
		if got := amiss(judge(s, nil)); got != topic+"=failed" {
			t.Errorf("%s: %q", topic, got)
		}
	}
}

func neverDrilled(a *cluster.ArchiveStatus, reach, retention time.Duration) {
	a.Evidence.Drill.Passed = false
	a.From.Time = a.LastWrite - reach.Milliseconds()
	a.Settings.Retention = retention
}

func TestArchiveAndDrillNeedAListing(t *testing.T) {
	s := readyCluster()
	s.shards[0].listing.err = errSilent
	if got := amiss(judge(s, nil)); got != "archive=unknown drill=unknown" {
		t.Error(got)
	}
}
