package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// reloadPause is a little more than the two seconds within which a service notices new certificates. A proxy has no
// way to say that it has.
const reloadPause = 3 * time.Second

// hostsMin is the smallest number of nodes of which one can restart while the others serve.
const hostsMin = 3

// A planner turns the survey of one folder's machines into steps.
type planner struct {
	*Run
	folder *provision.Folder
	// machines has the hosts of the folder. One that leaves and is out of reach is nil.
	machines map[string]*machine
	// nodes and proxies say what the machines lack, as far as no step that is planned so far brings it.
	nodes, proxies map[*machine]*provision.Difference
	steps          []step
	// releaseMin is the release, such as "1.3", from which the cluster cannot go back, or "" if none was seen.
	releaseMin string
}

func (p *planner) add(do func(context.Context) error, format string, args ...any) {
	p.steps = append(p.steps, step{fmt.Sprintf(format, args...), do})
}

// each returns the machines of some hosts that were reached, and that pass a test.
func (p *planner) each(hosts []string, passes func(*machine) bool) (found []*machine) {
	for _, host := range hosts {
		if m := p.machines[host]; m != nil && passes(m) {
			found = append(found, m)
		}
	}
	return found
}

func always(*machine) bool { return true }

// planApply puts the steps into an order in which the cluster serves throughout. New nodes vote before old ones leave,
// and the proxies know the new ones by then. Running nodes restart after that, and the proxies last, because a proxy
// may be older than its nodes.
func (p *planner) planApply(ctx context.Context) error {
	if len(p.folder.Hosts) < hostsMin {
		return errors.New(`a cluster of two stops with either node; add a third with "redoubt init HOST --add"`)
	}
	if err := p.compare(); err != nil {
		return err
	}
	begins, err := p.checkCluster(ctx)
	if err != nil {
		return err
	}
	p.planTrust()
	p.planStarts(begins)
	if len(p.folder.Retired) > 0 {
		p.planProxies(false)
		p.planRemovals()
	}
	p.planRestarts()
	if slices.Contains(p.folder.Changed, "maxmemory") {
		p.add(p.setMaxMemory, "set maxmemory to %s", p.folder.MaxMemory)
	}
	p.planProxies(true)
	return nil
}

// compare fails for whatever a step is known to refuse.
func (p *planner) compare() error {
	p.nodes, p.proxies = make(map[*machine]*provision.Difference), make(map[*machine]*provision.Difference)
	var failures []error
	note := func(m *machine, d provision.Difference, err error) *provision.Difference {
		if err == nil && m.version == "" && p.pack == nil {
			err = errors.New("it lacks Redoubt; name its package with --package")
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", m.host, err))
		}
		for _, path := range d.Kept {
			p.UI.Warnf("%s keeps %s, which was changed there, or is newer than the folder's", m.host, path)
		}
		return &d
	}
	for _, m := range p.each(p.folder.Hosts, always) {
		d, err := p.folder.CompareNode(m.host, m.files)
		if id := m.identity.NodeID; err == nil && d.IsNew && (id != "" && id != m.host || m.node.hasProcess()) {
			err = fmt.Errorf("it has a node that is not the folder's; if you do not need its data, "+
				"stop the service and move %s away", m.files.DataDir())
		}
		p.nodes[m] = note(m, d, err)
	}
	for _, m := range p.each(p.folder.Proxies, always) {
		d, err := p.folder.CompareProxy(m.files)
		p.proxies[m] = note(m, d, err)
	}
	return errors.Join(failures...)
}

// planTrust has all machines trust an authority before any node shows a certificate from it.
func (p *planner) planTrust() {
	f := p.folder
	nodes := p.each(f.Hosts, func(m *machine) bool { return p.nodes[m].Authority })
	proxies := p.each(f.Proxies, func(m *machine) bool { return p.proxies[m].Authority })
	for _, m := range nodes {
		p.add(func(context.Context) error { return m.install(p.UI, "", f.NodeBundle(m.host), "--authority") },
			"%s: give the node the folder's authorities", m.host)
	}
	for _, m := range proxies {
		noted := ""
		if len(p.proxies[m].Files) > 0 { // A proxy takes all its news at once.
			noted = noteRestartIfRunning(proxyUnit)
		}
		p.add(func(context.Context) error { return m.install(p.UI, noted, f.ProxyBundle()) },
			"%s: give the proxy the folder's authorities", m.host)
	}
	renewed := p.each(f.Hosts, func(m *machine) bool { return p.nodes[m].Certificate })
	// An interrupted run may have replaced the authorities just now, so the certificates wait even if this one has not.
	if len(nodes)+len(proxies) > 0 || len(renewed) > 0 && f.HasFormerAuthority() {
		p.add(awaitReload, "wait until the services have read the authorities")
	}
	remark := ""
	if f.HasFormerAuthority() {
		remark = ", which clients without a proxy accept only if they have the folder's present ca.crt"
	}
	for _, m := range renewed {
		p.add(func(context.Context) error { return m.install(p.UI, "", f.NodeBundle(m.host), "--renew") },
			"%s: install the node's new certificate%s", m.host, remark)
	}
	if len(renewed) > 0 {
		p.add(awaitReload, "wait until the nodes have read their certificates")
	}
}

func awaitReload(ctx context.Context) error {
	tick.Sleep(ctx, reloadPause)
	return ctx.Err()
}

func (p *planner) lacksPackage(m *machine) bool {
	return p.pack != nil && m.packageDigest != p.pack.digest
}

// takePackage returns what installs the package on a machine, and from then on plans as if it were installed.
func (p *planner) takePackage(m *machine) func(context.Context) error {
	if !p.lacksPackage(m) {
		return func(context.Context) error { return nil }
	}
	m.packageDigest, m.version = p.pack.digest, p.pack.name
	m.node.isDue, m.proxy.isDue = m.node.isDue || m.node.hasProcess(), m.proxy.isDue || m.proxy.hasProcess()
	return func(context.Context) error { return m.installPackage(p.pack, p.releaseMin) }
}

func (p *planner) planPackage(m *machine) {
	if p.lacksPackage(m) {
		p.add(p.takePackage(m), "%s: install %s", m.host, p.pack.name)
	}
}

// takeFiles is takePackage for the files of a node.
func (p *planner) takeFiles(m *machine) func(context.Context) error {
	if len(p.nodes[m].Files) == 0 {
		return func(context.Context) error { return nil }
	}
	p.nodes[m].Files, m.node.isDue = nil, m.node.isDue || m.node.hasProcess()
	var flags []string
	if names := p.folder.SettingsToTake(); len(names) > 0 && !p.nodes[m].IsNew {
		flags = []string{"--take", strings.Join(names, ",")}
	}
	return func(context.Context) error {
		return m.install(p.UI, noteRestartIfRunning(nodeUnit), p.folder.NodeBundle(m.host), flags...)
	}
}

// planStarts brings up the nodes that do not run. Starting a node takes nothing from the majority.
func (p *planner) planStarts(begins bool) {
	stopped := p.each(p.folder.Hosts, func(m *machine) bool { return !m.node.isActive() })
	for _, m := range stopped {
		p.planPackage(m)
	}
	if begins && !p.NewCluster && p.folder.ArchiveURL != "" {
		p.add(p.checkArchiveIsNew, "make sure that the archive has no cluster yet")
	}
	for _, m := range stopped {
		if files := p.nodes[m].Files; len(files) > 0 {
			p.add(p.takeFiles(m), "%s: install %s", m.host, strings.Join(files, ", "))
		}
	}
	for _, m := range p.each(p.folder.Hosts, func(m *machine) bool { return !m.node.isActive() || !m.node.isEnabled }) {
		start := explainFailure("systemctl enable --now "+nodeUnit, nodeUnit)
		p.add(func(context.Context) error { return m.doQuietly(start) }, "%s: run the node, now and at every boot", m.host)
	}
	switch {
	case begins:
		p.add(p.awaitMembers, "wait until the nodes have begun a new, empty cluster")
	case len(p.each(p.folder.Hosts, func(m *machine) bool { return !m.node.isActive() || !m.hasData() })) > 0:
		p.add(p.awaitMembers, "wait until all nodes vote")
	}
}

// planRestarts changes each running node just before its restart. So a package that does not start reaches only one
// machine, and no CONFIG REWRITE can put an old list of nodes back in between.
func (p *planner) planRestarts() {
	due := p.each(p.folder.Hosts, func(m *machine) bool { return m.node.isDue || p.lacksPackage(m) || len(p.nodes[m].Files) > 0 })
	if len(due) == 0 {
		return
	}
	var news []string
	changes := make(map[*machine][]func(context.Context) error)
	for _, m := range due {
		if p.lacksPackage(m) {
			news = append(news, p.pack.name)
		}
		news = append(news, p.nodes[m].Files...)
		changes[m] = append(changes[m], p.takePackage(m), p.takeFiles(m))
	}
	slices.Sort(news)
	with := ""
	if len(news) > 0 {
		with = ", each after it has got " + strings.Join(slices.Compact(news), ", ")
	}
	p.add(func(ctx context.Context) error { return p.roll(ctx, due, changes) }, "restart %s in turn%s", hostList(due), with)
}

func (p *planner) roll(ctx context.Context, due []*machine, changes map[*machine][]func(context.Context) error) error {
	if err := p.awaitMembers(ctx); err != nil {
		return err
	}
	a, err := connect(ctx, p.folder, p.folder.Hosts)
	if err != nil {
		return err
	}
	// The note on a machine also covers the drain, which only a complete restart undoes.
	for _, m := range due {
		if err := m.doQuietly(noteRestart(nodeUnit)); err != nil {
			return err
		}
	}
	machineOf := func(member cluster.MemberStatus) *machine {
		if i := slices.IndexFunc(due, func(m *machine) bool { return isAt(member, m.host) }); i >= 0 {
			return due[i]
		}
		return nil
	}
	var begun []*machine
	restart := clusteradmin.Restart{UI: p.UI, Patience: p.Patience}
	restart.Only = func(member cluster.MemberStatus) bool { return machineOf(member) != nil }
	restart.RestartNode = func(ctx context.Context, member cluster.MemberStatus) error {
		m := machineOf(member)
		begun = append(begun, m)
		for _, change := range changes[m] {
			if err := change(ctx); err != nil {
				// The node still runs, so there is no reason to leave it drained.
				return errors.Join(err, clusteradmin.Perform(ctx, a, cluster.OpUndrain, member.ID))
			}
		}
		err := m.doQuietly(explainFailure("systemctl restart "+nodeUnit, nodeUnit))
		if err != nil && p.pack != nil {
			err = fmt.Errorf("%w\nif the package is at fault, name one that works in --package", err)
		}
		return err
	}
	err = restart.Run(ctx, a)
	for _, m := range begun[:len(restart.Done)] {
		err = errors.Join(err, m.doQuietly(forgetRestart(nodeUnit)))
	}
	return err
}

// planProxies takes one machine after another. A proxy that runs gets a new package only if upgrades is set.
func (p *planner) planProxies(upgrades bool) {
	for _, m := range p.each(p.folder.Proxies, always) {
		if upgrades || m.version == "" {
			p.planPackage(m)
		}
		files, s := p.proxies[m].Files, m.proxy
		if len(files) > 0 || !s.isActive() || !s.isEnabled {
			noted, text := "", "run the proxy, now and at every boot"
			if len(files) > 0 {
				noted, text = noteRestartIfRunning(proxyUnit), "give the proxy "+strings.Join(files, ", ")
			}
			if len(files) > 0 && !s.isActive() {
				text += ", and start it"
			}
			p.add(func(context.Context) error { return m.install(p.UI, noted, p.folder.ProxyBundle(), "--start") }, "%s: %s", m.host, text)
		}
		if s.isDue || len(files) > 0 && s.hasProcess() {
			restart := explainFailure("systemctl restart "+proxyUnit, proxyUnit) + forgetRestart(proxyUnit)
			p.add(func(context.Context) error { return m.doQuietly(restart) }, "%s: restart the proxy, whose clients connect anew", m.host)
		}
		p.proxies[m].Files, m.proxy = nil, service{state: "active", isEnabled: true}
	}
}
