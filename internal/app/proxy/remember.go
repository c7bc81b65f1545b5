package proxy

import (
	"errors"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/app/proxy/statefile"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// rememberPause is the time between two comparisons of the members with those in the state file.
const rememberPause = time.Second

// openStateFile returns the file and what it has, or nil if the proxy must do without.
func openStateFile(cfg Config) (*statefile.File, []members.Roster) {
	if cfg.StateDir == "" {
		return nil, nil
	}
	listen := append(slices.Clip(cfg.Listen), cfg.HTTPAPI)
	owner := statefile.Owner{Nodes: cfg.Nodes, TLS: cfg.Dial.TLS, Listen: slices.DeleteFunc(listen, isEmpty)}
	file, err := statefile.Open(cfg.StateDir, owner)
	if err != nil {
		cfg.Log.Warn("the proxy cannot write to its --state-dir, so it remembers no members", "err", err)
		return nil, nil
	}
	rosters, err := file.Load()
	if err != nil {
		cfg.Log.Warn("the members that the proxy remembers cannot be read, so it uses only --nodes", "err", err)
	}
	return file, rosters
}

func isEmpty(text string) bool { return text == "" }

// remember keeps the state file up to date until the proxy stops or is replaced. stored is what the file has.
func (p *Proxy) remember(file *statefile.File, stored []members.Roster) {
	if err := file.RemoveFormer(); err != nil {
		p.cfg.Log.Warn("failed to forget the members of former --nodes", "err", err)
	}
	for warned := false; tick.Wait(p.accepting, rememberPause); {
		if p.countShards((*shard).Led) == 0 { // Nodes that were removed may answer, and know only the past.
			continue
		}
		rosters := p.rosters(stored)
		err := file.Save(rosters)
		if err == nil {
			stored = rosters
		} else if !slices.ContainsFunc(rosters, func(r members.Roster) bool { return indexOfCluster(stored, r) >= 0 }) {
			err = errors.Join(err, file.Remove()) // The next start must not go back to a cluster that the proxy has left.
		}
		if err != nil && !warned {
			p.cfg.Log.Warn("failed to save the members in --state-dir", "err", err)
		}
		warned = err != nil
	}
}

// rosters returns one for each shard. A shard keeps its stored roster while it has no leader, or has listed no members.
func (p *Proxy) rosters(stored []members.Roster) (rosters []members.Roster) {
	for _, s := range p.shards() {
		r := s.Roster()
		if r.Cluster == "" { // No node has named the shard's cluster yet, so the next start could verify no member.
			continue
		}
		if i := indexOfCluster(stored, r); i >= 0 && (!s.Led() || len(r.Members) == 0) {
			r = stored[i]
		}
		rosters = append(rosters, r)
	}
	return rosters
}

func indexOfCluster(rosters []members.Roster, r members.Roster) int {
	return slices.IndexFunc(rosters, func(other members.Roster) bool { return other.Cluster == r.Cluster })
}
