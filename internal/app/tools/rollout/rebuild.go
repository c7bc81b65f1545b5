package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Rebuild is what a rebuild gets beside the folders.
type Rebuild struct {
	// Hosts replace those of the folders, which share them out in their order. Zones has one zone for each, or is empty.
	Hosts, Zones []string
	// RestoreFlags go to "redoubt restore".
	RestoreFlags []string
}

// setAside moves the files of a node that has no data out of the way. They would let it begin a cluster that serves at
// once, or keep it from beginning any. The settings go last, because they show that this is still to be done.
const setAside = `if [ -x /usr/bin/redoubt ]; then systemctl disable --now ` + nodeUnit + `; fi
cd /etc/redoubt; mkdir -p ` + notesDir + `; former=$(mktemp -d ` + notesDir + `/before-rebuild.XXXXXX)
for file in cluster-id-* installed tls redoubt.env redoubt.conf; do
	if [ -e "$file" ]; then mv "$file" "$former"; fi
done
`

// Rebuild begins a cluster that keeps clients out, and restores the archive of the lost one into it.
func (r *Run) Rebuild(ctx context.Context, b Rebuild) error {
	return r.conclude(r.rebuild(ctx, b))
}

func (r *Run) rebuild(ctx context.Context, b Rebuild) error {
	first := r.Folders[0]
	if first.Shards > len(r.Folders) {
		return fmt.Errorf("the cluster had %d shards; name the folder of each with --dir, the first shard's first", first.Shards)
	}
	if len(b.Hosts)%len(r.Folders) != 0 || len(b.Zones) > 0 && len(b.Zones) != len(b.Hosts) {
		return errors.New("give equally many hosts for each folder, and one zone for each host if you give any")
	}
	if !first.Restoring && slices.ContainsFunc(r.Folders, func(f *provision.Folder) bool { return f.Restoring }) {
		return r.finishRebuild(ctx) // The first folder is the first both to begin and to end.
	}
	var steps []step
	for i, f := range r.Folders {
		share := func(all []string) []string { return all[i*len(all)/len(r.Folders) : (i+1)*len(all)/len(r.Folders)] }
		more, err := r.planRebuild(ctx, f, share(b.Hosts), share(b.Zones), b.RestoreFlags)
		if err != nil {
			return err
		}
		steps = append(steps, more...)
	}
	steps = append(steps, step{
		"restore " + first.ArchiveURL + ", with the users and settings; until then the nodes serve no client",
		func(ctx context.Context) error { return r.restore(ctx, b.RestoreFlags) },
	})
	steps = append(steps, step{"bring the proxies up to date", r.finishRebuild})
	return r.carryOut(ctx, steps, true)
}

func (r *Run) planRebuild(ctx context.Context, f *provision.Folder, given, zones, restoreFlags []string) ([]step, error) {
	hosts, err := f.PlanRebuild(given, zones)
	if err != nil {
		return nil, err
	}
	p, err := r.survey(ctx, f, hosts)
	if err != nil {
		return nil, err
	}
	resumes := f.Restoring && slices.Equal(hosts, f.Hosts)
	if err := p.checkAllIsLost(ctx, hosts, resumes); err != nil {
		return nil, err
	}
	for _, m := range p.each(slices.Concat(hosts, f.Proxies), func(m *machine) bool { return m.version == "" && r.pack == nil }) {
		err = errors.Join(err, fmt.Errorf("%s lacks Redoubt; name its package with --package", m.host))
	}
	if err != nil {
		return nil, err
	}
	if first := p.machines[hosts[0]]; f == r.Folders[0] && !resumes {
		p.planPackage(first)
		p.add(func(ctx context.Context) error { return checkArchiveRests(ctx, f, first, restoreFlags) },
			"%s: make sure that the archive has the cluster, and no longer grows", first.host)
	}
	text := "give %s the files of a new cluster on %s"
	if slices.ContainsFunc(f.Hosts, func(host string) bool { return p.machines[host] == nil }) {
		text += "; the former servers must stay off for good, or they would serve beside it"
	}
	p.add(func(context.Context) error { return f.BeginRebuild(given, zones) }, text, f.Dir, strings.Join(hosts, ", "))
	for _, m := range p.each(hosts, func(m *machine) bool { return m.hasNodeFiles() && !(resumes && f.IsOfRebuild(m.files)) }) {
		p.add(func(context.Context) error { return m.doQuietly(setAside) }, "%s: move any former settings to %s", m.host, notesDir)
	}
	p.add(func(ctx context.Context) error { return r.startEmpty(ctx, f) }, "install and start the nodes of %s", strings.Join(hosts, ", "))
	return p.steps, nil
}

// checkAllIsLost fails if any machine of the folder has data, which may be newer than the archive. It asks the nodes
// too, because one may run although ssh does not reach its machine.
func (p *planner) checkAllIsLost(ctx context.Context, hosts []string, resumes bool) error {
	f := p.folder
	for _, host := range distinct(slices.Concat(hosts, f.Hosts, f.Retired)) {
		m := p.machines[host]
		hasData := m != nil && m.hasData() && !(resumes && f.IsOfRebuild(m.files))
		if m == nil || hasData {
			st, err := statusAt(ctx, f, host)
			if err == nil && st.LeaderID != "" {
				return fmt.Errorf("the cluster of %s runs, and has a leader; a rebuild is for one that is lost", host)
			}
			hasData = hasData || err == nil && len(st.Members) > 0 || clusterclient.IsLockedOut(err)
		}
		if m == nil && slices.Contains(f.Hosts, host) {
			if seers := p.each(distinct(slices.Concat(hosts, f.Proxies)), func(seer *machine) bool { return seer.reachesNode(host) }); len(seers) > 0 {
				return fmt.Errorf("a node still runs on %s, and %s can reach it; only this machine has lost its way there", host, hostList(seers))
			}
		}
		if hasData {
			return fmt.Errorf("%s still has a node's data, which may be newer than the archive; "+
				`see "A majority is lost" in docs/operate/DISASTER.md. If you do not need them, stop the node and move them away`, host)
		}
	}
	return nil
}

// reachesNode reports whether the machine can connect to the port for proxies of another host.
func (m *machine) reachesNode(host string) bool {
	return m.doQuietly(`timeout 2 bash -c 'exec 3<>"/dev/tcp/$0/`+provision.StandalonePort+`"' `+terminal.ShellQuote(host)) == nil
}

// archivePause is longer than a leader takes to upload a write.
const archivePause = 5 * time.Second

// checkArchiveRests comes before the folder changes. A cluster that still writes to its archive acknowledges writes
// which no restore would have, even if none of the machines reaches it.
func checkArchiveRests(ctx context.Context, f *provision.Folder, m *machine, restoreFlags []string) error {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	id, url := flags.String("cluster", f.Cluster, ""), flags.String("archive", f.ArchiveURL, "")
	if err := flags.Parse(restoreFlags); err != nil {
		return err
	}
	look := asService(f, "archive", "status", *url, "--output", "json", "--cluster", *id) + " 2>&1"
	before, err := m.do(look, nil)
	if err != nil {
		return fmt.Errorf("%w\nthe new servers must see the archive, so mount it or let them reach it", err)
	}
	if !tick.Sleep(ctx, archivePause) {
		return ctx.Err()
	}
	after, err := m.do(look, nil)
	if err == nil && after != before {
		return errors.New("the archive still grows, so the cluster runs, and a rebuild would lose its newest writes; " +
			`if another cluster shares the archive, name yours with "-- --cluster ID"`)
	}
	return err
}

func (r *Run) startEmpty(ctx context.Context, f *provision.Folder) error {
	p, err := r.survey(ctx, f, f.Hosts)
	if err == nil { // Nodes with the former files may have begun a cluster while the plan was waiting for its answer.
		err = p.checkAllIsLost(ctx, f.Hosts, true)
	}
	if err == nil {
		err = p.compare()
	}
	if err != nil {
		return err
	}
	p.planStarts(false)
	if err := r.carryOut(ctx, p.steps, false); err != nil {
		return err
	}
	return p.awaitMembers(ctx)
}

// restore runs on a server, because the operator's machine may not reach the archive. Each command does nothing if an
// interrupted run has done its work.
func (r *Run) restore(ctx context.Context, flags []string) error {
	f := r.Folders[0]
	var commands [][]string
	if len(r.Folders) > 1 {
		addShards := []string{"cluster", "add-shard", "--yes"}
		for _, other := range r.Folders[1:] {
			addShards = append(addShards, other.Admin(other.Hosts[0]).Addr)
		}
		commands = append(commands, addShards, []string{"cluster", "rebalance", "--yes", "--by", "slots"})
	}
	restore := []string{"restore", "--archive", f.ArchiveURL, "--if-awaited", "--patience", leaderPatience.String()}
	if f.Cluster != "" {
		restore = append(restore, "--cluster", f.Cluster) // The operator's flags come later, and win.
	}
	server := &machine{host: f.Hosts[0], shell: r.shells[f.Hosts[0]]}
	for _, args := range append(commands, append(restore, flags...)) {
		output, err := server.do(asService(f, append(args, "--config", nodeSettings)...), nil)
		if err != nil {
			return fmt.Errorf("%w\nthe nodes serve no client yet; flags for the restore go behind --", err)
		}
		for line := range strings.Lines(output) {
			r.UI.Printf("  %s", strings.TrimRight(line, "\n"))
		}
	}
	a, err := r.Admin(ctx)
	if err != nil {
		return err
	}
	// The operator's flags may have made the restore a dry run.
	isAwaited, err := backup.Approach(ctx, a, terminal.Discard(), backup.Options{IfAwaited: true}, leaderPatience)
	if err == nil && isAwaited {
		err = errors.New("the cluster still waits for its restore")
	}
	return err
}

func (r *Run) finishRebuild(ctx context.Context) error {
	// The proxies remember the members and the ID of the lost cluster, even if their files stay the same.
	for _, f := range r.Folders {
		for _, host := range f.Proxies {
			m, err := r.visit(ctx, host)
			if err == nil {
				err = m.doQuietly(noteRestartIfRunning(proxyUnit))
			}
			if err != nil {
				return err
			}
		}
	}
	r.isRestored = true
	if err := r.apply(ctx, false); err != nil {
		return err
	}
	for _, f := range r.Folders {
		if err := f.Record(func(progress *provision.Progress) { progress.Restoring = false }); err != nil {
			return err
		}
	}
	return nil
}
