package clusteradmin

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// The findings in this file need a view from outside, because a node knows neither the members of other shards nor
// any clock but those of its own.

// aheadOfToolMax is generous, because nothing vouches for the clock of the machine that runs the check.
const aheadOfToolMax = time.Hour

func reports(m cluster.MemberStatus, topic string) bool {
	return slices.ContainsFunc(m.Findings, func(f finding.Finding) bool { return f.Topic == topic })
}

// wrongAddresses returns a finding for each node whose client address misleads, unless its status has one.
func (o *Overview) wrongAddresses() (found []finding.Finding) {
	var all, unreported []finding.Announcement
	statuses := o.statuses()
	for _, shard := range slices.Sorted(maps.Keys(statuses)) {
		for _, m := range statuses[shard].Members {
			if m.State == cluster.StateUnreachable { // Its replacement may have taken its address.
				continue
			}
			a := finding.Announcement{Node: NodeName(shard, m.ID), Addr: m.RespAddr, TLSPort: m.TLSPort, Witness: m.Witness}
			all = append(all, a)
			if !reports(m, finding.Addresses) {
				unreported = append(unreported, a)
			}
		}
	}
	for _, a := range unreported {
		if f, astray := a.Check(all); astray {
			f.Text = a.Node + ": " + f.Text
			found = append(found, f)
		}
	}
	return found
}

// missedAddresses tries the client address of each member. That no address works may say only that this machine is not
// where the clients are, so it is only a warning, unless one names the host that was given to reach the cluster. A
// loopback address is tried only if that one is such too, and even then a port may be forwarded.
func (o *Overview) missedAddresses(
	given string, ask func(addr string) (*cluster.ClusterStatus, error),
) (found []finding.Finding) {
	givenHost, _, _ := net.SplitHostPort(given)
	local := finding.Announcement{Addr: given}.IsLoopback()
	for shard, st := range o.statuses() {
		problems := make([]string, len(st.Members))
		var reached atomic.Bool
		var all sync.WaitGroup
		for i, m := range st.Members {
			if m.State == cluster.StateUnreachable {
				continue
			}
			if (finding.Announcement{Addr: m.RespAddr}).IsLoopback() && !local {
				if !m.Witness {
					o.Unreached = append(o.Unreached, announces(shard, m)+", which works only on its own machine")
				}
				continue
			}
			if host, _, err := net.SplitHostPort(m.RespAddr); err == nil && host == givenHost && !local {
				reached.Store(true)
			}
			all.Go(func() {
				switch theirs, err := ask(m.RespAddr); {
				case errors.As(err, new(*net.OpError)), retry.MayPass(err):
					problems[i] = "nothing answers there from this machine"
				case err != nil: // Other checks judge logins and certificates.
				case theirs.NodeID != m.ID || theirs.ClusterID != st.ClusterID:
					problems[i] = "another node answers there"
				default:
					reached.Store(true)
				}
			})
		}
		all.Wait()
		for i, m := range st.Members {
			text := announces(shard, m) + ", but " + problems[i]
			switch {
			case problems[i] == "", m.Witness:
			case reached.Load():
				found = append(found, finding.Finding{Topic: finding.Addresses, Text: text, Advisory: true})
			default:
				o.Unreached = append(o.Unreached, text+"; run the check where the clients are")
			}
		}
	}
	slices.SortFunc(found, func(a, b finding.Finding) int { return strings.Compare(a.Text, b.Text) })
	return found
}

func announces(shard string, m cluster.MemberStatus) string {
	return fmt.Sprintf("%s: it announces %s to clients", NodeName(shard, m.ID), m.RespAddr)
}

// futureWrites returns a finding for each shard whose newest write is dated long after now, unless its status has one.
func (o *Overview) futureWrites(now time.Time) (found []finding.Finding) {
	statuses := o.statuses()
	for _, shard := range slices.Sorted(maps.Keys(statuses)) {
		leader, _ := statuses[shard].Leader()
		if leader.Log == nil || reports(leader, finding.Clocks) {
			continue
		}
		if ahead := time.UnixMilli(leader.Log.TimeMillis).Sub(now); ahead > aheadOfToolMax {
			text := fmt.Sprintf("%s: its log time is %s ahead of the clock of the machine that runs this check: "+
				"correct the clocks that are wrong, and see %s", NodeName(shard, leader.ID), ahead.Round(time.Second),
				finding.LogTimePage)
			found = append(found, finding.Finding{Topic: finding.Clocks, Text: text})
		}
	}
	return found
}
