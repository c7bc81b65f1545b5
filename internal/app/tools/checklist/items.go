package checklist

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
)

// item is a line of the checklist. Its check is nil if no node can see it.
type item struct {
	name, requirement string
	check             check
}

// check adds a finding for everything that is amiss.
type check func(*survey, *findings)

// items is the checklist, in the order of docs/operate/PRODUCTION.md. Scripts use the names, so they stay.
var items = []item{
	{"health", "every node is up to date, a write succeeds, and the status lists no problem", checkHealth},
	{"voters", "each shard has three or five voters", eachShard(checkVoters)},
	{"hosts", "no two voters of a shard have the same host address", eachShard(checkHosts)},
	{"addresses", "each node tells clients an address of its own", eachNode(answered, onlyFindings)},
	{"zones", "the loss of any one zone stops no write", checkZones},
	{"version", "all nodes run one version, and its upgrade is final", checkVersion},
	{"settings", "the nodes agree in the settings that must be the same, and would start again with them", eachShard(checkSettings)},
	{"bootstrap", "no node would begin an empty cluster if it lost its data", eachNode(toldSettings, checkBootstrap)},
	{"durability", "every node syncs a write to a disk before it counts", eachNode(answered, checkDurability)},
	{"consistency", "reads are current, and the nodes compare their data", eachNode(toldSettings, checkConsistency)},
	{"memory", "the data have a limit and are below 90 % of it", eachNode(toldInfo, checkMemory)},
	{"eviction", "no key is evicted, except those named as a cache", eachNode(toldInfo, checkEviction)},
	{"disk", "each disk keeps up, and has room for twice the data", eachNode(toldInfo, checkDisk)},
	{"clocks", "the voters' clocks are within half a second, and log time is not far ahead", eachNode(toldInfo, checkClocks)},
	{"connections", "clients take less than 90 % of maxclients", eachNode(toldInfo, checkConnections)},
	{"password", "nobody gets in without a password or a certificate", eachNode(toldUser, checkPassword)},
	{"client-tls", "clients and the console can only connect with TLS", eachNode(toldSettings, checkClientTLS)},
	{"node-tls", "the nodes authenticate each other and use TLS", eachNode(toldSettings, checkNodeTLS)},
	{"certificates", "each certificate is valid for its node's addresses, and none expires soon", eachNode(answered, onlyFindings)},
	{"debug", "DEBUG is off", eachNode(toldSettings, checkDebug)},
	{"archive", "every write reaches the archive", eachShard(checkArchive)},
	{"drill", "a restore was rehearsed within the last eight days", eachShard(checkDrill)},
	{"metrics", "every node has an HTTP port for metrics and health checks", eachNode(toldSettings, checkMetrics)},
	{"machines", "the voters share no physical machine or disk, and do not swap", nil},
	{"firewall", "only nodes reach the peer ports, and only applications and operators the others", nil},
	{"users", "each application has an ACL user with only the rights it needs", nil},
	{"encryption", "volumes and the archive are encrypted, and their keys are kept elsewhere", nil},
	{"alerts", "Prometheus has the alert rules, cluster check --strict runs every minute, and somebody is told", nil},
	{"applications", "applications handle UNKNOWN and TRYAGAIN, and have been through a failover", nil},
}

// Thresholds. Those that have an alert too are the same as in deploy/prometheus.
const (
	nearlyFullPercent  = 90
	clockSkewMillisMax = 500
	drillAgeMax        = 8 * 24 * time.Hour
)

// eachShard makes a check of the cluster from that of one shard.
func eachShard(checkOne func(*shard, *findings)) check {
	return func(s *survey, f *findings) {
		for _, each := range s.shards {
			f.subject = each.name
			if each.status == nil {
				f.add(Unknown, "no node gave its status")
			} else {
				checkOne(each, f)
			}
		}
	}
}

// eachNode makes a check of the cluster from that of one node. told returns why the node did not tell what it needs.
func eachNode(told func(*node) error, checkOne func(*node, *findings)) check {
	return eachShard(func(s *shard, f *findings) {
		for _, n := range s.nodes {
			f.subject = n.name
			if err := told(n); err != nil {
				f.add(Unknown, "%v", err)
			} else {
				checkOne(n, f)
			}
		}
	})
}

func toldInfo(n *node) error     { return n.infoErr }
func toldSettings(n *node) error { return n.settingsErr }
func toldUser(n *node) error     { return cmp.Or(n.userErr, n.settingsErr) }

func answered(n *node) error {
	if n.State == cluster.StateUnreachable {
		return errSilent
	}
	return nil
}

// onlyFindings is the check of an item that the findings of its topic decide alone.
func onlyFindings(*node, *findings) {}

func checkHealth(s *survey, f *findings) {
	if s.unhealthy != nil {
		f.add(Failed, "%v", s.unhealthy)
		return
	}
	eachShard(func(s *shard, f *findings) {
		for _, problem := range s.status.Problems {
			if problem != s.status.WriteRefusal { // That fails the item as a finding.
				f.add(Warning, "%s", problem)
			}
		}
		for _, n := range s.nodes {
			f.subject = n.name
			for _, problem := range n.Problems {
				// A finding is listed under its own item.
				if !slices.ContainsFunc(n.Findings, func(found finding.Finding) bool { return found.Text == problem }) {
					f.add(Warning, "%s", problem)
				}
			}
			if n.Drained {
				f.add(Warning, "it is still drained, and so hands leadership over; run redoubt cluster undrain %s", terminal.ShellQuote(n.ID))
			}
		}
	})(s, f)
}

func (s *shard) voters() []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return !n.Voter })
}

func checkVoters(s *shard, f *findings) {
	switch n := len(s.voters()); {
	case n < 3:
		f.add(Failed, "with %s, one failure stops all writes; add nodes until three vote", terminal.Count(n, "voter"))
	case n%2 == 0:
		f.add(Warning, "%d voters tolerate no more failures than %d", n, n-1)
	}
}

func checkHosts(s *shard, f *findings) {
	byHost := make(map[string][]string)
	var hosts []string
	for _, n := range s.voters() {
		host, _, _ := net.SplitHostPort(n.RaftAddr) // A member's address always has a port.
		if isLoopback(host) {
			host = "localhost"
		}
		if byHost[host] == nil {
			hosts = append(hosts, host)
		}
		byHost[host] = append(byHost[host], n.ID)
	}
	for _, host := range hosts {
		if ids := byHost[host]; len(ids) > 1 {
			f.add(Failed, "%s are on %s, and would fail together", strings.Join(ids, ", "), host)
		}
	}
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func checkZones(s *survey, f *findings) {
	for _, text := range s.siteWarnings {
		f.add(Warning, "%s", text)
	}
	eachShard(func(s *shard, f *findings) {
		if len(s.status.Zones) == 0 && slices.ContainsFunc(s.nodes, func(n *node) bool { return n.Zone != "" }) {
			f.add(Unknown, "no leader reports on the zones")
		}
		for _, z := range s.status.Zones {
			if z.Cost != cluster.CostNothing {
				f.add(Warning, "the loss of zone %s would cost %s", z.Name, z.CostText())
			}
		}
		for _, n := range s.voters() {
			f.subject = n.name
			if n.Zone == "" {
				f.add(Warning, "zone is not set, so nothing says which nodes may fail together")
			}
		}
	})(s, f)
}

func checkVersion(s *survey, f *findings) {
	var versions []string
	eachNode(answered, func(n *node, _ *findings) { versions = append(versions, n.Version) })(s, f)
	slices.Sort(versions)
	versions = slices.Compact(versions)
	if len(versions) > 1 {
		f.subject = ""
		f.add(Warning, "the nodes run %s; finish the upgrade", strings.Join(versions, " and "))
		return
	}
	eachShard(func(s *shard, f *findings) {
		if slices.ContainsFunc(s.nodes, func(n *node) bool { return n.Level > s.status.Level }) {
			f.add(Warning, "the upgrade is not final, so new features are off; see auto-finalize-upgrade")
		}
	})(s, f)
}

func checkSettings(s *shard, f *findings) {
	// The status also compares secrets, but only the settings that act on the cluster while their node leads.
	reported := make(map[string]bool)
	for _, d := range s.status.Differences {
		reported[d.Name] = true
		f.add(Failed, "the nodes differ in %s", d.String())
	}
	told := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n.settingsErr != nil })
	for _, name := range sharedSettings() {
		other := slices.IndexFunc(told, func(n *node) bool { return n.settings[name] != told[0].settings[name] })
		if other >= 0 && !reported[name] {
			a, b := told[0], told[other]
			f.add(Failed, "%s is %q on %s, but %q on %s", name, a.settings[name], a.ID, b.settings[name], b.ID)
		}
	}
	for _, n := range s.nodes {
		f.subject = n.name
		if n.settingsErr != nil {
			f.add(Unknown, "%v", n.settingsErr)
		}
		checkReview(n, f)
		for _, text := range n.IgnoredSettings {
			f.add(Failed, "%s", text)
		}
	}
}

func checkBootstrap(n *node, f *findings) {
	if n.Bootstraps || n.settings["bootstrap"] == "yes" {
		f.add(Warning, finding.BootstrapWarning)
	}
	if n.settings["bootstrap-force"] == "yes" {
		f.add(Warning, "with bootstrap-force, it may begin an empty cluster even while this one calls it; remove that, and restart it")
	}
}

func checkDurability(n *node, f *findings) {
	switch n.LogSync {
	case "always":
	case "":
		f.add(Unknown, "its version does not say how it syncs")
	case "memory":
		f.add(Failed, "the data directory is in memory, so a power cut loses acknowledged writes")
	default:
		f.add(Failed, "a power cut loses acknowledged writes; turn lose-acknowledged-writes off")
	}
}

func checkConsistency(n *node, f *findings) {
	switch n.settings["read-consistency"] {
	case "stale":
		f.add(Warning, "with read-consistency stale, a deposed leader serves old values")
	case "lease":
		f.add(Warning, "with read-consistency lease, a deposed leader serves old values if its clock has stood still or run slow")
	}
	if n.settings["follower-read-consistency"] == "local" {
		f.add(Warning, "with follower-read-consistency local, a follower serves values that acknowledged writes have replaced")
	}
	if n.settings["replica-serve-stale-data"] == "yes" {
		f.add(Warning, "with replica-serve-stale-data yes, local reads go on without a leader, however old the data are")
	}
	if n.settings["compare-interval"] == "0" {
		f.add(Warning, "with compare-interval 0, nobody notices if the nodes' data differ")
	}
}

func checkMemory(n *node, f *findings) {
	// The budget follows from the memory limits of the members' containers or units. Without any, it is 0 while
	// maxmemory is set, and otherwise follows from the machines.
	setting, budget, machine := n.number("maxmemory"), n.number("maxmemory_budget"), n.number("total_system_memory")
	limit := min(cmp.Or(setting, budget), cmp.Or(budget, setting))
	switch {
	case limit == 0:
		f.add(Failed, "nothing limits the data, so they can exhaust all nodes at once; set maxmemory")
	case budget == 0 && machine > 0 && setting > machine/2:
		f.add(Warning, "maxmemory is more than half of the machine's %s, which leaves too little for snapshots",
			terminal.FormatBytes(machine))
	case (n.number("used_memory")-cachekeys.Reclaimable(n.info))*100 > limit*nearlyFullPercent && !evicts(n):
		f.add(Warning, "the data take more than %d %% of the %s at which writes are refused", nearlyFullPercent,
			terminal.FormatBytes(limit))
	}
}

func evicts(n *node) bool {
	return n.number("maxmemory") > 0 && n.info["maxmemory_policy"] != "noeviction"
}

func checkEviction(n *node, f *findings) {
	if n.info[cachekeys.RuleField] != "" && n.number("maxmemory") == 0 {
		f.add(Warning, "%s evicts nothing without maxmemory", cachekeys.Setting)
	}
	if evicts(n) {
		f.add(Warning, "maxmemory-policy %s deletes keys when memory is full, which suits only a cache", n.info["maxmemory_policy"])
	}
}

func checkDisk(n *node, f *findings) {
	switch free, data := n.number("raft_disk_free_bytes"), n.number("used_memory"); {
	case n.DiskLow:
		f.add(Failed, "the disk is nearly full, and writes are refused")
	case free < 2*data:
		f.add(Warning, "%s are free, but a restore of the %s of data needs twice their size", terminal.FormatBytes(free),
			terminal.FormatBytes(data))
	}
	if n.DiskSlow {
		f.add(Warning, "writes to the disk take up to %d ms", n.DiskStallMillis)
	}
}

func checkClocks(n *node, f *findings) {
	if skew := n.number("raft_clock_skew_ms"); skew > clockSkewMillisMax {
		f.add(Warning, "its clock and a voter's are %d ms apart, and keys expire by these clocks; run NTP", skew)
	}
}

func checkConnections(n *node, f *findings) {
	if open, limit := n.number("connected_clients"), n.number("maxclients"); open*100 > limit*nearlyFullPercent {
		f.add(Warning, "%d of %d connections are taken; raise maxclients, and the limit of open files", open, limit)
	}
}

func checkPassword(n *node, f *findings) {
	checkStrength(n, f)
	open := slices.Contains(n.defaultUser, "on") && slices.Contains(n.defaultUser, "nopass")
	// The console's port asks for no certificate, so it must be closed or local too.
	console := n.settings["http-port"] != "0" && !isLoopback(n.settings["http-bind"])
	certified := !n.servesPlainText() && n.settings["tls-auth-clients"] == "yes" && !console
	if open && !certified {
		f.add(Failed, "the default user needs no password; set requirepass, or turn that user off")
	}
}

func checkClientTLS(n *node, f *findings) {
	if n.servesPlainText() {
		f.add(Warning, "passwords and data can travel in the clear; use tls-port, and set port, standalone-port and http-api-port to 0")
	}
	if n.settings["http-port"] != "0" && n.settings["http-tls"] != "yes" && !isLoopback(n.settings["http-bind"]) {
		f.add(Warning, "the HTTP port takes passwords in the clear; set http-tls")
	}
}

func checkNodeTLS(n *node, f *findings) {
	switch {
	case n.settings["node-tls"] == "yes" || n.settings["tls-replication"] == "yes":
	case n.settings["node-allow-insecure"] == "yes":
		f.add(Failed, "node-allow-insecure lets other machines act as nodes without masterauth or TLS; turn it off")
	default:
		f.add(Warning, "the nodes check no certificates, and without any the log travels in the clear; set node-tls")
	}
}

func checkDebug(n *node, f *findings) {
	if value := n.settings["enable-debug-command"]; value != "no" {
		f.add(Warning, "enable-debug-command is %s, so clients can stall the node", value)
	}
}

func checkArchive(s *shard, f *findings) {
	switch a := s.status.Archive; {
	case a == nil:
		f.add(Failed, "there is no archive, so neither a mistake nor the loss of all nodes can be undone; set archive-url")
	case a.Problem() != "" || a.Error != "":
		f.add(Failed, "%s", cmp.Or(a.Problem(), a.Error))
	case a.To.Index == 0:
		f.add(Failed, "%s", a.Summary())
	case a.Evidence.Unlisted:
		f.add(Unknown, "the archive cannot be listed at the moment")
	case a.State == upload.Starting:
		f.add(Unknown, "the newest writes cannot be restored until the leader has uploaded a base; --patience waits for that")
	case a.Evidence.Unconfirmed != "":
		f.add(Unknown, "%s did not look yet for what the leader has uploaded; --patience waits for that", a.Evidence.Unconfirmed)
	case a.Evidence.Searching:
		f.add(Unknown, "the leader has not looked yet for the data of an earlier cluster; --patience waits for that")
	case a.GapCount > 0:
		f.add(Warning, "the archive reaches %s", a.Summary())
	}
	if a := s.status.Archive; a != nil {
		checkListing(s, f)
		if lost := s.listing.lostUntil; lost != 0 {
			f.add(Warning, "all moments up to %s have vanished from the archive; find out what has deleted them", archive.FormatTime(lost))
		}
		checkPredecessor(a, f)
		checkSilentNodes(s, f)
	}
}

func checkDrill(s *shard, f *findings) {
	a := s.status.Archive
	if a == nil {
		f.add(Warning, "without an archive, only you know whether your backups can be restored")
		return
	}
	checkListing(s, f)
	// The age goes by the cluster's time, because this machine's clock may be wrong.
	now := time.UnixMilli(a.LastWrite).Add(a.LastWriteAge)
	switch drill := a.Evidence.Drill; {
	case a.Evidence.DrillFailed != 0:
		f.add(Failed, "the last drill has failed; run redoubt archive drill to see why")
	case !drill.Passed && isNew(a, now):
		f.add(OK, "none is due yet, because the archive is less than a day old; run redoubt archive drill every week")
	case !drill.Passed:
		f.add(Warning, "run redoubt archive drill every week")
	case now.Sub(time.UnixMilli(drill.At)) > drillAgeMax:
		f.add(Warning, "the last drill was on %s", time.UnixMilli(drill.At).UTC().Format(time.DateOnly))
	}
}

func checkMetrics(n *node, f *findings) {
	if n.settings["http-port"] == "0" {
		f.add(Warning, "http-port is not set")
	} else if bind := n.settings["http-bind"]; isLoopback(bind) {
		f.add(Warning, "with http-bind %s, only its own machine can scrape it; set http-bind to the node's address", bind)
	}
}
