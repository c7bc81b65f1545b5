//go:build linux

package main

import (
	"fmt"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/redoubtdb/redoubt/integration/bench/internal/cmdload"
)

// costRatioMax is the most that an everyday command should cost the leader, as a multiple of its cost to Valkey.
const costRatioMax = 2.0

// costByCommand compares the leader's CPU time for each everyday load with that of a Valkey with replicas.
func (b *bench) costByCommand() {
	rows, err := cmdload.Rows()
	if err != nil {
		b.Fatal(err)
	}
	b.table = table{ratios: 1, columns: []string{"CPU µs", "CPU µs of each follower", "/s"}}
	// Valkey does not wait for its replicas, and would drop them when large values fill their buffers.
	trio := b.startValkey(valkeyTrio, b.nodes, "--client-output-buffer-limit", "replica", "0", "0", "0")
	systems := append(b.startBuilds(b.nodes), trio)
	for _, r := range rows {
		if b.only.MatchString(r.Name) {
			b.compareCosts(r, systems)
		}
	}
	if len(b.table.rows) == 0 {
		b.Fatalf("no row matches %q", b.only)
	}
	b.table.summary = summarizeCosts(&b.table)
}

// compareCosts measures one row. The systems take turns, since the speed of a shared machine drifts.
func (b *bench) compareCosts(r cmdload.Row, systems []*system) {
	title := r.Name
	if r.Conns > 0 {
		title += fmt.Sprintf(" (%d × %d)", r.Conns, r.Pipeline)
	}
	b.Logf("%s", title)
	loads := make([]*cmdload.Load, len(systems))
	for i, s := range systems {
		load, err := r.Prepare(s.members()[0].addr)
		if err == nil {
			defer load.Close()
			_, _, err = load.Run(b.cell / 4) // This warms the server up.
		}
		if err != nil {
			b.Fatalf("%s: %s: %v", s.name, title, err)
		}
		loads[i] = load
	}
	for range b.rounds {
		for i, s := range systems {
			s.measureCost(title, loads[i])
		}
	}
}

func (s *system) measureCost(title string, load *cmdload.Load) {
	members, term := s.members(), s.term()
	before := s.usageWithChildren(members)
	operations, took, err := load.Run(s.cell)
	if err != nil {
		s.Fatalf("%s: %s: %v", s.name, title, err)
	}
	s.pause(s.cell / 20) // The followers and the subscribers catch up. Asking them would add to the cost.
	leader, follower := cpu(before, s.usageWithChildren(members))
	if s.term() != term {
		s.Fatalf("%s: there was an election", title)
	}
	s.table.add(title, s.name, leader/operations, follower/operations, operations/took.Seconds())
}

// usageWithChildren is usage with the CPU time of children that have ended. Valkey rewrites its log in a child.
func (s *system) usageWithChildren(members []server) []usage {
	const microsPerTick = 10_000
	all := s.usage(members)
	for i, m := range members {
		p, err := procfs.NewProc(m.Pid())
		if err != nil {
			s.Fatal(err)
		}
		stat, err := p.Stat()
		if err != nil {
			s.Fatal(err)
		}
		all[i].cpu += float64(stat.CUTime+stat.CSTime) * microsPerTick
	}
	return all
}

// summarizeCosts gives the median of the ratios to Valkey, and lists those above costRatioMax.
func summarizeCosts(t *table) string {
	var ratios []float64
	var costly []string
	for _, r := range t.rows {
		if r.system != valkeyTrio {
			continue
		}
		ratio := medianRatio(t.row(r.what, redoubt).rounds[0], r.rounds[0])
		ratios = append(ratios, ratio)
		if ratio > costRatioMax {
			costly = append(costly, fmt.Sprintf("- %s: %s\n", r.what, formatNumber(ratio)))
		}
	}
	return fmt.Sprintf("The median ratio is %s. Rows above %.1f: %d of %d.\n%s",
		formatNumber(median(ratios)), costRatioMax, len(costly), len(ratios), strings.Join(costly, ""))
}
