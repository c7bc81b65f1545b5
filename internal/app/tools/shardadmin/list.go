package shardadmin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Listing is the output of "redoubt cluster shards".
type Listing struct {
	*slots.Status
	Problems []string `json:"problems"`
}

// List returns the status of all shards and their problems.
func List(ctx context.Context, a *clusterclient.Admin) (Listing, error) {
	st, err := Status(ctx, a)
	if err != nil {
		return Listing{}, err
	}
	c, problems := Compare(ctx, a, st), Problems(st)
	for _, d := range c.Differences {
		problems = append(problems, d.Text)
	}
	return Listing{st, append(problems, c.Unseen...)}, nil
}

// Print prints the shards, nodes and migrations as tables.
func (l Listing) Print(w io.Writer) error {
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "SHARD\tSTATE\tSLOTS\tKEYS\tMEMORY\tRANGES")
	for _, s := range l.Shards {
		keys, memory := strconv.FormatInt(s.Keys, 10), terminal.FormatBytes(s.Memory)
		if s.Error != "" {
			keys, memory = "-", "-"
		} else if s.MaxMemory > 0 {
			memory += " of " + terminal.FormatBytes(s.MaxMemory)
		}
		terminal.PrintText(t, "%s\t%s\t%d\t%s\t%s\t%s\n", Name(s.Shard), state(&s), s.Owned.Len(), keys, memory, Ranges(s.Owned))
	}
	fmt.Fprintln(t, "\nSHARD\tLEADER\tOTHER NODES")
	for _, s := range l.Shards {
		terminal.PrintText(t, "%s\t%s\t%s\n", Name(s.Shard), leaderAddr(&s), otherNodes(&s))
	}
	err := t.Flush()
	if migrations := pending(l.Status); len(migrations) > 0 {
		fmt.Fprintln(w)
		err = cmp.Or(err, printMigrations(w, migrations))
	}
	return cmp.Or(err, PrintProblems(w, l.Problems))
}

func state(s *slots.ShardStatus) string {
	switch {
	case s.Error != "":
		return "unavailable"
	case s.Fenced:
		return "fenced"
	case slices.ContainsFunc(s.Nodes, func(n slots.Node) bool { return !n.Online }):
		return "degraded"
	}
	return "ok"
}

func leaderAddr(s *slots.ShardStatus) string {
	if n := s.Leader(); n != nil && s.Error == "" {
		return n.RespAddr
	}
	return "-"
}

func otherNodes(s *slots.ShardStatus) string {
	var all []string
	for _, n := range s.Nodes {
		text := cmp.Or(n.RespAddr, n.Name)
		switch {
		case s.Error != "": // The roles are out of date.
		case n.Leader:
			continue
		case !n.Online:
			text += " (down)"
		case n.Witness:
			text += " (witness)"
		}
		all = append(all, text)
	}
	return cmp.Or(strings.Join(all, ", "), "-")
}

func printMigrations(w io.Writer, all []slots.Migration) error {
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "MIGRATION\tFROM\tTO\tRANGES\tPHASE\tPROGRESS")
	for _, m := range all {
		progress := cmp.Or(m.Error, "-")
		if m.Phase != slots.Queued {
			took := time.Duration(m.UpdatedAt-m.StartedAt) * time.Millisecond
			progress = fmt.Sprintf("%.0f%% of %s, %s", 100*copied(&m), terminal.Count(m.TotalKeys, "key"), rate(m.Bytes, m.Keys, took))
		}
		if m.Attempts > 1 {
			progress += fmt.Sprintf(" (attempt %d)", m.Attempts)
		}
		terminal.PrintText(t, "%s\t%s\t%s\t%s\t%s\t%s\n", Name(m.ID), Name(m.Source), Name(m.Target), Ranges(m.Slots), string(m.Phase), progress)
	}
	return t.Flush()
}
