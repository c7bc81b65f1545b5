package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusterconfig"
	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
)

const (
	// leaderPatience is how long nodes that have all started may take to have a leader.
	leaderPatience = time.Minute
	// settingPatience is how long the cluster may take to be healthy after a node has got a setting.
	settingPatience = 30 * time.Second
)

// isAt reports whether a member is the node of a host. Its ID is its host, unless the operator has chosen another.
func isAt(m cluster.MemberStatus, host string) bool {
	announced, _, _ := net.SplitHostPort(m.RespAddr)
	return m.ID == host || announced == host
}

func memberAt(st *cluster.ClusterStatus, host string) (cluster.MemberStatus, bool) {
	if i := slices.IndexFunc(st.Members, func(m cluster.MemberStatus) bool { return isAt(m, host) }); i >= 0 {
		return st.Members[i], true
	}
	return cluster.MemberStatus{}, false
}

// connect returns a client of the cluster that the given hosts are in, once that has a leader.
func connect(ctx context.Context, f *provision.Folder, hosts []string) (a *clusterclient.Admin, err error) {
	loop := retry.Loop{Patience: leaderPatience, Idempotent: true}
	err = loop.Run(ctx, func() error {
		a = f.Admin(hosts...)
		a.Purpose = clusterclient.Purpose{Changes: true, OneShard: true, NeedsFinal: true}
		err := a.ChooseAddr()
		if err == nil {
			_, err = a.AwaitLeader(ctx)
		}
		if errors.Is(err, clusterclient.ErrTwoClusters) || errors.Is(err, clusterclient.ErrOlder) || clusterclient.RefusesLogin(err) {
			return retry.Final(err)
		}
		return retry.NotYet(err)
	})
	return a, explainLogin(f, err)
}

func explainLogin(f *provision.Folder, err error) error {
	if clusterclient.RefusesLogin(err) {
		return fmt.Errorf("%w; put the administrator's present password into %s", err, f.Path(provision.AdminSecret))
	}
	return err
}

// statusAt asks the node of one host.
func statusAt(ctx context.Context, f *provision.Folder, host string) (*cluster.ClusterStatus, error) {
	a := f.Admin(host)
	return a.QuickStatus(ctx, a.Addr)
}

// checkCluster reports whether starting the nodes would begin a cluster, and fails if that could be a second one. It
// also fails if this machine cannot operate a cluster that runs.
func (p *planner) checkCluster(ctx context.Context) (begins bool, _ error) {
	f := p.folder
	if err := p.checkLogin(ctx); err != nil {
		return false, err
	}
	holders := append(p.each(f.Hosts, (*machine).hasData), p.each(f.Retired, func(m *machine) bool {
		return m.hasData() && f.HasRetiredNode(m.host, m.files)
	})...)
	// Founders know only each other, so they begin a cluster if none of them has data, whatever the other hosts have.
	begins = !f.Begun && len(p.each(f.Founders, (*machine).hasData)) == 0
	hadCluster := f.Cluster != "" || len(p.each(f.Hosts, func(m *machine) bool { return m.hasMark })) > 0
	switch {
	case begins && len(holders) > 0:
		return false, fmt.Errorf("only %s has data, and the first hosts would begin a second cluster beside that; "+
			`retire them, and see "A majority is lost" in docs/operate/DISASTER.md`, hostList(holders))
	case len(holders) == 0 && !hadCluster && !begins:
		return false, fmt.Errorf("no server has data, and the files of %s can only join a cluster. If all nodes are lost, "+
			`%s restores the archive. If the cluster has never begun, start again with a new folder`, f.Dir, rebuildCommand(f.Dir))
	case len(holders) == 0 && hadCluster:
		return false, fmt.Errorf("no server has the data of the cluster of %s. If their volumes are not mounted, mount them. "+
			`If all are lost, %s restores the archive`, f.Dir, rebuildCommand(f.Dir))
	}
	return begins, nil
}

func (p *planner) checkLogin(ctx context.Context) error {
	var failure error
	for _, m := range p.each(p.folder.Hosts, func(m *machine) bool { return m.node.isActive() && m.hasData() }) {
		st, err := statusAt(ctx, p.folder, m.host)
		if err == nil {
			p.warnOfStrangers(st)
			p.releaseMin = finalRelease(st)
			return nil
		}
		// A node whose certificate has expired is out of reach until its renewal.
		if !p.nodes[m].Certificate {
			failure = cmp.Or(failure, fmt.Errorf("the node of %s runs, but does not answer this machine: %w", m.host, err))
		}
	}
	return explainLogin(p.folder, failure)
}

var releaseNumber = regexp.MustCompile(`^\d+\.\d+`)

// finalRelease returns the release of a member whose build has the cluster's level. No earlier release has that level.
func finalRelease(st *cluster.ClusterStatus) string {
	for _, m := range st.Members {
		if m.Level == st.Level {
			return releaseNumber.FindString(m.Version)
		}
	}
	return ""
}

func (p *planner) warnOfStrangers(st *cluster.ClusterStatus) {
	for _, m := range st.Members {
		if !slices.ContainsFunc(slices.Concat(p.folder.Hosts, p.folder.Retired), func(host string) bool { return isAt(m, host) }) {
			p.UI.Warnf("the folder does not name the member %s, which stays as it is", m.ID)
		}
	}
}

// checkArchiveIsNew covers a cluster that was installed without this command, of which the folder has no record.
func (p *planner) checkArchiveIsNew(context.Context) error {
	f := p.folder
	output, err := p.machines[f.Hosts[0]].do("if {\n"+asService(f, "archive", "status", f.ArchiveURL)+"; } >/dev/null 2>&1; then echo found; fi", nil)
	if output == "found" {
		return fmt.Errorf(`the archive has a cluster already, so no node was started. If that is this folder's, %s `+
			"restores it. To begin an empty cluster beside it, such as a further shard, add --new-cluster", rebuildCommand(f.Dir))
	}
	return err
}

// awaitMembers waits until the node of each host has caught up, and votes unless the operator has made it a standby.
func (p *planner) awaitMembers(ctx context.Context) error {
	f := p.folder
	a, err := connect(ctx, f, slices.Concat(f.Hosts, p.runningLeavers()))
	if err != nil {
		return err
	}
	if err := p.remember(ctx, a); err != nil {
		return err
	}
	if err := p.introduceNewcomers(ctx, a); err != nil {
		return err
	}
	why := "the cluster has no leader"
	_, err = a.AwaitUnblocked(ctx, p.Patience, func(st *cluster.ClusterStatus) string {
		why = p.missingMember(ctx, st)
		return why
	})
	if err != nil {
		return fmt.Errorf("%s: %w", why, err)
	}
	return nil
}

func (p *planner) runningLeavers() (hosts []string) {
	for _, m := range p.each(p.folder.Retired, func(m *machine) bool { return m.node.isActive() && p.folder.HasRetiredNode(m.host, m.files) }) {
		hosts = append(hosts, m.host)
	}
	return hosts
}

func (p *planner) missingMember(ctx context.Context, st *cluster.ClusterStatus) string {
	var staying []cluster.MemberStatus
	for _, host := range p.folder.Hosts {
		m, isMember := memberAt(st, host)
		if !isMember {
			if own, err := statusAt(ctx, p.folder, host); err == nil && len(own.Members) == 0 {
				return host + " has not joined: " + clusterclient.WhyOutside(own)
			}
			return host + " has not joined"
		}
		staying = append(staying, m)
	}
	return clusteradmin.WhyUnhealthy(*st, staying)
}

// introduceNewcomers is for a run that replaces all nodes. The files of the new ones then name only each other.
func (p *planner) introduceNewcomers(ctx context.Context, a *clusterclient.Admin) error {
	st, err := a.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(p.folder.Hosts, func(host string) bool { _, isMember := memberAt(st, host); return isMember }) {
		return nil
	}
	join := clusteradmin.Join{Node: p.folder.Admin(p.folder.Hosts[0]), To: a.Addrs(), Options: a.Options}
	_, err = join.Run(ctx)
	return err
}

// planRemovals removes only members that "redoubt init --retire" has named, and deletes no data.
func (p *planner) planRemovals() {
	f := p.folder
	for _, host := range slices.Clone(f.Retired) {
		m := p.machines[host]
		stops := m != nil && f.HasRetiredNode(host, m.files)
		text := "%s: remove the node from the cluster, and stop it for good; its data and secrets stay on the machine"
		if !stops {
			text = "%s: remove the node from the cluster; nothing is done on the machine"
		}
		p.add(func(ctx context.Context) error {
			if err := p.remove(ctx, host); err != nil {
				return err
			}
			if stops {
				if err := m.doQuietly("systemctl disable --now " + nodeUnit + "\n" + forgetRestart(nodeUnit)); err != nil {
					return err
				}
			}
			return f.Record(func(progress *provision.Progress) {
				progress.Retired = slices.DeleteFunc(progress.Retired, func(retired string) bool { return retired == host })
			})
		}, text, host)
	}
}

// remove goes ahead only if the leader sees that all nodes which stay have the data.
func (p *planner) remove(ctx context.Context, host string) error {
	if err := p.awaitMembers(ctx); err != nil {
		return err
	}
	a, err := connect(ctx, p.folder, p.folder.Hosts)
	if err != nil {
		return err
	}
	st, err := a.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	if voters := p.each(p.folder.Hosts, func(m *machine) bool { member, _ := memberAt(st, m.host); return member.Voter }); len(voters) < hostsMin {
		return fmt.Errorf(`without %s fewer than three nodes would vote; "redoubt cluster promote" gives a standby its vote`, host)
	}
	// A host that stays may have a second name, or may have taken over the address of the one that leaves.
	for _, m := range st.Members {
		if isAt(m, host) && !slices.ContainsFunc(p.folder.Hosts, func(stays string) bool { return isAt(m, stays) }) {
			return clusteradmin.Perform(ctx, a, cluster.OpRemove, m.ID)
		}
	}
	return nil
}

func (p *planner) setMaxMemory(ctx context.Context) error {
	a, err := connect(ctx, p.folder, p.folder.Hosts)
	if err != nil {
		return err
	}
	return p.configure(ctx, a, "maxmemory", p.folder.MaxMemory)
}

// configure is "redoubt cluster config set --rewrite".
func (r *Run) configure(ctx context.Context, a *clusterclient.Admin, pairs ...string) error {
	change := clusterconfig.Change{UI: r.UI, Pairs: pairs, Patience: settingPatience, Rewrite: true}
	return change.Run(ctx, a)
}

// remember notes the cluster in the folder, so that no later run begins another. Until a rebuild has restored, the
// folder keeps the lost cluster, which names the history to restore.
func (p *planner) remember(ctx context.Context, a *clusterclient.Admin) error {
	st, err := a.AwaitLeader(ctx)
	if err != nil || p.folder.Restoring && !p.isRestored {
		return err
	}
	shards, err := clusterclient.Shards(ctx, a)
	if err != nil {
		return err
	}
	id, _, _ := strings.Cut(st.ClusterID, ".") // The rest is the generation, which each recovery changes.
	return p.folder.Record(func(progress *provision.Progress) { progress.Cluster, progress.Shards = id, len(shards.Shards) })
}

// record ends a run. An interrupted one may have left a node that runs and does not vote yet, so it waits for all.
func (p *planner) record(ctx context.Context) error {
	if p.DryRun {
		return nil
	}
	if err := p.awaitMembers(ctx); err != nil {
		return err
	}
	planned := slices.Clone(p.folder.Changed)
	return p.folder.Record(func(progress *provision.Progress) {
		progress.Changed = slices.DeleteFunc(progress.Changed, func(name string) bool { return slices.Contains(planned, name) })
	})
}

// rebuildCommand returns the command for a folder, in quotes.
func rebuildCommand(dir string) string { return `"redoubt rebuild` + provision.DirFlag(dir) + `"` }
