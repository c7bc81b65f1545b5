package upload

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

const (
	// A cluster counts as new for newFor after its archive began.
	newFor = 24 * time.Hour
	// A leader lists the other clusters during othersWatch. By then each one that is alive has left a sign.
	othersWatch = 3 * periodMax
	// clockAllowance is how far the clock of a cluster that is lost may have been ahead of its successor's.
	clockAllowance  = time.Minute
	predecessorsMax = 3
)

// predecessors finds the clusters that a new one may have been set up to replace. After the loss of all volumes the
// nodes form a new, empty cluster with the old settings, and nothing else tells the operator that the data still exist.
type predecessors struct {
	since time.Time        // when this leader first listed them
	first map[string]int64 // the last sign of life of each cluster at that time
	notes []offer
}

// offer is a note that says how to restore a cluster.
type offer struct{ cluster, text string }

// find returns a note for each cluster in the store that has been silent since this one began, the newest first. It
// reports false as long as the store could not be listed.
func (p *predecessors) find(ctx context.Context, u *Uploader, own *archive.Shard, head *archive.Run) ([]offer, bool) {
	oldest := head
	if len(own.Runs) > 0 {
		oldest = own.Runs[0]
	}
	if oldest.Parent != "" || u.node.LogTime()-oldest.Began > newFor.Milliseconds() || u.node.HasRestored() {
		return nil, true
	}
	if p.first != nil && (len(p.notes) == 0 || time.Since(p.since) > othersWatch) {
		return p.notes, true
	}
	all, err := archive.Load(ctx, u.store)
	if err != nil {
		return p.notes, p.first != nil // The round has listed what matters. The next one tries again.
	}
	if p.first == nil {
		p.since, p.first = time.Now(), map[string]int64{}
		for _, c := range all.Clusters {
			p.first[c.ID] = lastLife(c)
		}
	}
	silent := slices.DeleteFunc(all.Clusters, func(c *archive.Cluster) bool {
		last := lastLife(c)
		return c.ID == head.Cluster || c.ID == head.Shard || u.node.KnowsShard(c.ID) || last != p.first[c.ID] ||
			last > oldest.Began+clockAllowance.Milliseconds() || !isRestorable(c)
	})
	slices.SortFunc(silent, func(a, b *archive.Cluster) int { return cmp.Compare(lastLife(b), lastLife(a)) })
	p.notes = nil
	for _, c := range silent[:min(len(silent), predecessorsMax)] {
		text := fmt.Sprintf("this cluster is new, and the archive also holds cluster %s, which was last "+
			"seen alive at %s. If that one is lost, this replaces all data here with its newest, if you run it %s",
			c.ID, archive.FormatTime(lastLife(c)), u.restoreAdvice(c))
		p.notes = append(p.notes, offer{c.ID, text})
	}
	return p.notes, true
}

func lastLife(c *archive.Cluster) (last int64) {
	for _, s := range c.Shards {
		for _, l := range lives(s) {
			last = max(last, l.latest)
		}
	}
	return last
}

func isRestorable(c *archive.Cluster) bool {
	return slices.ContainsFunc(c.Shards, func(s *archive.Shard) bool {
		return slices.ContainsFunc(s.Timelines, func(t *archive.Timeline) bool { return len(t.Ranges) > 0 })
	})
}

// restoreAdvice says where to run the command that restores a cluster, and ends with that command.
func (u *Uploader) restoreAdvice(c *archive.Cluster) string {
	self, _ := u.node.Members()
	leadIn, connection := "where you may read the archive:", "--addr "+terminal.ShellQuote(self.RespAddr)
	if on := u.cfg.OnMachine; on != nil {
		leadIn, connection = "on the machine of node "+self.ID+": "+on.Sudo, on.Connection
	}
	command := fmt.Sprintf("%s redoubt restore --archive '%s' --cluster %s %s --users",
		leadIn, strings.ReplaceAll(u.cfg.URL, "'", `'\''`), c.ID, connection)
	if slices.ContainsFunc(c.Shards, func(s *archive.Shard) bool { return s.Runs[len(s.Runs)-1].Key != "" }) {
		command += " --identity KEYFILE"
	}
	return command
}
