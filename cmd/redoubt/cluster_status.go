package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/tools/addresslist"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func statusCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the leader and the state of each node",
		Long: `Show the cluster as seen by the node at --addr. With several shards there is one table for each. The JSON
output then describes the shard at --addr, and lists all of them under "shards".

ROLE is leader or follower. VOTER shows whether the node counts towards a majority; a new node votes once it
has caught up.

STATE is reported by the node itself (leader, follower, candidate, joining, removed or failed), or is
"unreachable". It may be followed by "drained" (hands leadership over), "standby" (will not vote), "witness" (serves
no clients), "STUCK" (applies nothing while others do), "disk full" (refuses writes), "DIFFERS" (failed the
last consistency check), "OUTVOTED" (differs from a majority, so it serves no data) or "REFUSES" (runs, but shares
no secret or certificate with the node that was asked).

CONTACT is the time since the node heard from the leader, APPLIED its applied log index, and LAG the number of
entries it is behind the most advanced node. If a node does not answer within 300 ms, APPLIED shows the last
known value and its age. The line "upgrade" says whether the last upgrade is final, or can still be rolled
back. If the nodes have zones, a second table says what the loss of each would cost.
Settings that act on the whole cluster when their node leads are listed if the nodes differ in them.
Change feeds are listed with how far each of their groups is behind.
The connected proxies are listed if your user may run REDOUBT SHARDS. A proxy without
a login, shows only its address.
Any problems are listed below the table, with advice.

The exit status is 0 whenever the node answers, even if the cluster has no leader.`,
		Example: `  redoubt cluster status --addr 127.0.0.1:6380
  redoubt cluster status --output json | jq -r .leader_id`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			st, err := clusteradmin.FetchOverview(cmd.Context(), a)
			if err != nil {
				return fmt.Errorf("status: %w", err)
			}
			proxies := addresslist.Proxies(cmd.Context(), a, st.ClusterStatus)
			notes := st.CacheNotes(cmd.Context(), a)
			return show(cmd, statusReport{st, proxies, notes}, func(w io.Writer) error {
				return cmp.Or(printOverview(w, st), printProxies(w, st.ClusterStatus, proxies), printNotes(w, notes),
					printImport(cmd.Context(), w, a, st.ClusterStatus))
			})
		},
	}
}

// statusReport is the JSON output of "cluster status".
type statusReport struct {
	*clusteradmin.Overview
	Proxies []clientuse.Connected `json:"proxies,omitempty"`
	// Notes fail no check.
	Notes []string `json:"notes,omitempty"`
}

func printNotes(w io.Writer, notes []string) (err error) {
	for _, text := range notes {
		err = cmp.Or(err, terminal.PrintText(w, "\nnote: %s\n", text))
	}
	return err
}

func printProxies(w io.Writer, st *cluster.ClusterStatus, proxies []clientuse.Connected) error {
	if len(proxies) == 0 {
		return nil
	}
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "\nPROXY FROM\tHOST\tLISTENS AT\tVERSION")
	for _, p := range proxies {
		terminal.PrintText(t, "%s\t%s\t%s\t%s\n", p.Host, cmp.Or(p.Hostname, "?"), cmp.Or(p.Listen, "?"), cmp.Or(p.Version, "?"))
	}
	err := t.Flush()
	for _, p := range proxies {
		if text := addresslist.ProxyWarning(p, st.ClusterID, st.Members); text != "" {
			err = cmp.Or(err, terminal.PrintText(w, "\nnote: %s\n", text))
		}
	}
	return err
}

func printImport(ctx context.Context, w io.Writer, a *clusterclient.Admin, st *cluster.ClusterStatus) error {
	if text := clusteradmin.ImportText(ctx, a, st); text != "" {
		return terminal.PrintText(w, "\ncluster: %s\n", text)
	}
	return nil
}

func printStatus(w io.Writer, st *cluster.ClusterStatus) error {
	if st.CalledBy != "" {
		return terminal.PrintText(w, "node %s is not in a cluster yet, and begins none because %s still counts on it, "+
			"as far as it has heard; %s\n", st.NodeID, st.CalledBy, cmp.Or(st.JoinFailure, "see its log"))
	}
	if len(st.Members) == 0 && st.Life == string(life.Joining) && st.JoinFailure != "" {
		return terminal.PrintText(w, "node %s is not in a cluster yet\n%s\n", st.NodeID, st.JoinFailure)
	}
	if len(st.Members) == 0 {
		return terminal.PrintText(w, "node %s is not in a cluster yet\n", st.NodeID)
	}
	voters := 0
	for _, m := range st.Members {
		if m.Voter {
			voters++
		}
	}
	err := terminal.PrintText(w, "cluster %s, leader %s, term %d, majority %d of %d voters\n\n",
		cmp.Or(st.ClusterID, "?"), cmp.Or(st.LeaderID, "none"), st.Term, st.Quorum, voters)
	if err != nil {
		return err
	}
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "ID\tRESP\tRAFT\tROLE\tVOTER\tSTATE\tCONTACT\tAPPLIED\tLAG\tVERSION")
	for _, m := range st.Members {
		contact, applied, lag := progressColumns(m)
		terminal.PrintText(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.ID, cmp.Or(m.RespAddr, "?"), m.RaftAddr, m.Role,
			terminal.YesNo(m.Voter), clusteradmin.StateText(m), contact, applied, lag, cmp.Or(m.Version, "?"))
	}
	printCertificates(t, st.Members)
	if err := t.Flush(); err != nil {
		return err
	}
	return cmp.Or(printUpgrade(w, st), printTraffic(w, st.Members), printZones(w, st.Zones), printFeeds(w, st.Feeds), printArchive(w, st.Archive),
		printDifferences(w, st.Differences), printBootstraps(w, st.Members), printProblems(w, st))
}

// trafficTexts has the words for each MemberStatus.PeerTraffic.
var trafficTexts = []struct{ traffic, text string }{
	{nodestate.TrafficTLSOnly, "TLS only"},
	{nodestate.TrafficTLS, "TLS, but plain text is accepted"},
	{nodestate.TrafficMixed, "partly plain text"},
	{nodestate.TrafficPlain, "plain text"},
}

// printTraffic says whether the traffic between the nodes is encrypted. It names the nodes unless all say the same.
func printTraffic(w io.Writer, members []cluster.MemberStatus) error {
	var parts []string
	for _, t := range trafficTexts {
		var ids []string
		for _, m := range members {
			if m.PeerTraffic == t.traffic {
				ids = append(ids, m.ID)
			}
		}
		if len(ids) == len(members) {
			parts = append(parts, t.text)
		} else if len(ids) > 0 {
			parts = append(parts, t.text+" at "+strings.Join(ids, ", "))
		}
	}
	if len(parts) == 0 || len(members) < 2 {
		return nil
	}
	return terminal.PrintText(w, "\ntraffic between nodes: %s\n", strings.Join(parts, "; "))
}

// printBootstraps warns of the nodes that could begin a second cluster. A single node has no other to name in join.
func printBootstraps(w io.Writer, members []cluster.MemberStatus) (err error) {
	for _, m := range members {
		if m.Bootstraps && len(members) > 1 {
			err = cmp.Or(err, terminal.PrintText(w, "\nnote on %s: %s\n", m.ID, finding.BootstrapWarning))
		}
	}
	return err
}

// printUpgrade says whether the nodes can still go back to the release that they ran before.
func printUpgrade(w io.Writer, st *cluster.ClusterStatus) error {
	switch clusteradmin.UpgradeOf(st) {
	case clusteradmin.UpgradeFinal:
		return terminal.PrintText(w, "\nupgrade: final; all features of this release are on (level %d), and releases that lack them cannot join\n", st.Level)
	case clusteradmin.UpgradeNotFinal:
		return terminal.PrintText(w, "\nupgrade: not final; the cluster is still at level %d, so new features are off and nodes can be "+
			"rolled back. It becomes final once all nodes run the new release with auto-finalize-upgrade yes\n", st.Level)
	}
	return nil
}

// printFeeds prints a line for each group, and one for a feed that has none.
func printFeeds(w io.Writer, feeds []changefeed.Status) error {
	if len(feeds) == 0 {
		return nil
	}
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "\nFEED\tRECORDS\tHOLDS\tGROUP\tUNREAD\tPENDING\tBEHIND")
	for _, f := range feeds {
		name, holds := f.Name, terminal.FormatBytes(f.Bytes)+" of "+terminal.FormatBytes(f.MaxBytes)
		if f.Scanning {
			name += ",scanning"
		}
		if f.Refusing {
			name += ",REFUSING"
		}
		if len(f.Groups) == 0 {
			terminal.PrintText(t, "%s\t%d\t%s\t-\t-\t-\t-\n", name, f.Records, holds)
		}
		for _, g := range f.Groups {
			age := (time.Duration(g.BehindMillis) * time.Millisecond).Round(time.Second)
			behind := fmt.Sprintf("%s, %s", terminal.FormatBytes(g.BehindBytes), age)
			if g.Gap {
				behind = "GAP"
			}
			terminal.PrintText(t, "%s\t%d\t%s\t%s\t%d\t%d\t%s\n", name, f.Records, holds, g.Name, g.Unread, g.Pending, behind)
		}
	}
	return t.Flush()
}

func printZones(w io.Writer, zones []cluster.ZoneStatus) error {
	if len(zones) == 0 {
		return nil
	}
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "\nZONE\tNODES\tVOTERS\tITS LOSS WOULD COST")
	for _, z := range zones {
		terminal.PrintText(t, "%s\t%s\t%d\t%s\n", z.Name, strings.Join(z.Members, " "), z.Voters, z.CostText())
	}
	return t.Flush()
}

func printArchive(w io.Writer, a *cluster.ArchiveStatus) error {
	if a == nil {
		return nil
	}
	err := terminal.PrintText(w, "\narchive %s: %s\n", a.URL, a.Summary())
	for _, line := range a.Details() {
		err = cmp.Or(err, terminal.PrintText(w, "  %s\n", line))
	}
	return err
}

func printDifferences(w io.Writer, all []cluster.SettingDifference) error {
	if len(all) == 0 {
		return nil
	}
	err := terminal.PrintText(w, "\nthe nodes differ in settings that act on the whole cluster:\n")
	for _, d := range all {
		err = cmp.Or(err, terminal.PrintText(w, "  %s\n", d.String()))
	}
	return err
}

func printCertificates(t io.Writer, members []cluster.MemberStatus) {
	if slices.ContainsFunc(members, func(m cluster.MemberStatus) bool { return len(m.Certificates) > 0 }) {
		fmt.Fprintln(t, "\nID\tCERTIFICATE\tDAYS LEFT\tSUBJECT")
	}
	for _, m := range members {
		for _, c := range m.Certificates {
			left := strconv.Itoa(c.DaysLeft)
			if c.Obsolete {
				left = "expired, unused"
			} else if c.DaysLeft < 0 {
				left = "expired"
			}
			terminal.PrintText(t, "%s\t%s\t%s\t%s\n", m.ID, c.Use, left, c.Subject)
		}
	}
}

func printProblems(w io.Writer, st *cluster.ClusterStatus) error {
	var lines []string
	for _, m := range st.Members {
		for _, p := range m.Problems {
			lines = append(lines, m.ID+": "+p)
		}
	}
	for _, p := range st.Problems {
		lines = append(lines, "cluster: "+p)
	}
	return shardadmin.PrintProblems(w, lines)
}

// progressColumns returns the CONTACT, APPLIED and LAG columns. An unreachable node shows its last known values and
// their age.
func progressColumns(m cluster.MemberStatus) (contact, applied, lag string) {
	applied, lag = strconv.FormatUint(m.AppliedIndex, 10), strconv.FormatUint(m.Lag, 10)
	switch {
	case m.State != cluster.StateUnreachable:
		return lastContact(m), applied, lag
	case m.StaleMillis == 0:
		return "-", "-", "-"
	}
	age := (time.Duration(m.StaleMillis) * time.Millisecond).Round(100 * time.Millisecond)
	return "-", fmt.Sprintf("%s (%s ago)", applied, age), lag
}

func lastContact(m cluster.MemberStatus) string {
	if m.LastContactMillis < 0 {
		return "never"
	}
	return (time.Duration(m.LastContactMillis) * time.Millisecond).String()
}

// printRemoved leaves out the leader and the states of the members, because a removed node no longer hears of them.
func printRemoved(w io.Writer, st *cluster.ClusterStatus) error {
	err := terminal.PrintText(w, "node %s was removed from cluster %s, and knows only who the members were then\n\n",
		st.NodeID, cmp.Or(st.ClusterID, "?"))
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "ID\tRESP\tRAFT")
	for _, m := range st.Members {
		if m.ID != st.NodeID {
			terminal.PrintText(t, "%s\t%s\t%s\n", m.ID, cmp.Or(m.RespAddr, "?"), m.RaftAddr)
		}
	}
	return cmp.Or(err, t.Flush(), shardadmin.PrintProblems(w, st.Problems))
}

func printOverview(w io.Writer, o *clusteradmin.Overview) (err error) {
	if o.Outside == clusteradmin.Removed {
		return printRemoved(w, o.ClusterStatus)
	}
	if o.Outside != "" {
		err = terminal.PrintText(w, "node %s %s, so this view is out of date\n\n", o.NodeID, o.Outside)
	}
	for _, refusal := range o.WriteRefusals() {
		err = cmp.Or(err, terminal.PrintText(w, "CRITICAL: %s\n\n", refusal))
	}
	if len(o.Shards) == 0 {
		err = cmp.Or(err, printStatus(w, o.ClusterStatus))
	}
	for i, s := range o.Shards {
		if i > 0 {
			fmt.Fprintln(w)
		}
		terminal.PrintText(w, "shard %s, slots %s\n", shardadmin.Name(s.Shard), shardadmin.Ranges(s.Slots))
		if s.Status == nil {
			err = cmp.Or(err, terminal.PrintText(w, "%s\n", s.Error))
		} else {
			err = cmp.Or(err, printStatus(w, s.Status))
		}
	}
	return cmp.Or(err, shardadmin.PrintProblems(w, o.ShardProblems))
}
