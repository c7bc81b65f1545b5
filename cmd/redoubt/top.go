package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp/info"
)

func topCommand() *cobra.Command {
	a, once := new(clusterclient.Admin), false
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show live statistics of all nodes",
		Long: `Show live statistics of all nodes, refreshed every second through the node at --addr: operations per
second, median (P50) and 99th percentile (P99) latency over the last 5 seconds, clients, keys, dataset and
process memory, and lag in log entries. The bars show the operation rate over the last five minutes. Press q
or Ctrl-C to quit. With several shards, nodes are shown as SHARD/ID.

For nodes that take writes, a second table divides the mean time of a write: the wait for earlier writes
(QUEUE), for the node's disk (SYNC), then for the network and the other disks (REPLICATION), and EXECUTION.`,
		Example: `  redoubt top --addr 10.0.0.2:6379
  redoubt top --once`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out := cmd.OutOrStdout()
			if once || !term.IsTerminal(int(os.Stdin.Fd())) || !term.IsTerminal(int(os.Stdout.Fd())) {
				st, err := clusteradmin.FetchOverview(cmd.Context(), a, "DETAIL")
				if err != nil {
					return fmt.Errorf("top: %w", err)
				}
				return printTopOverview(out, st, terminalColumns())
			}
			return watch(cmd.Context(), a, out)
		},
	}
	cmd.Flags().BoolVar(&once, "once", false, "print once and exit (the default if the output is not a terminal)")
	return connect(cmd, a)
}

const (
	topPeriod = time.Second
	// These ANSI sequences enter and leave the alternate screen, move the cursor home, and clear to the end of the line
	// or screen.
	screenOn, screenOff      = "\x1b[?1049h\x1b[?25l", "\x1b[?25h\x1b[?1049l"
	home, lineEnd, screenEnd = "\x1b[H", "\x1b[K\r\n", "\x1b[J"
)

// watch redraws the screen every second until q is pressed or a signal arrives.
func watch(ctx context.Context, a *clusterclient.Admin, out io.Writer) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	before, err := term.MakeRaw(int(os.Stdin.Fd()))
	if err != nil {
		return fmt.Errorf("top: %w", err)
	}
	defer func() {
		_ = term.Restore(int(os.Stdin.Fd()), before)
		fmt.Fprint(out, screenOff)
	}()
	fmt.Fprint(out, screenOn)
	go func() { // A read of stdin cannot be interrupted, so this goroutine ends with the process.
		key := make([]byte, 1)
		for {
			if n, err := os.Stdin.Read(key); err != nil || n == 1 && (key[0] == 'q' || key[0] == 3) { // 3 is Ctrl-C
				stop()
				return
			}
		}
	}()
	tick := time.NewTicker(topPeriod)
	defer tick.Stop()
	for {
		var b strings.Builder
		st, err := clusteradmin.FetchOverview(ctx, a, "DETAIL")
		if err == nil {
			err = printTopOverview(&b, st, terminalColumns())
		}
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			fmt.Fprintf(&b, "%s: %s\n", a.Addr, terminal.ErrorText(err))
		}
		fmt.Fprint(out, home, strings.ReplaceAll(b.String(), "\n", lineEnd), screenEnd)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// terminalColumns returns the width of the terminal, or 80 if there is none.
func terminalColumns() int {
	if width, _, err := term.GetSize(int(os.Stdout.Fd())); err == nil && width > 0 {
		return width
	}
	return 80
}

func printTop(w io.Writer, st *cluster.ClusterStatus, width int) error {
	if len(st.Members) == 0 {
		return printStatus(w, st)
	}
	terminal.PrintText(w, "cluster %.8s, leader %s, term %d\n\n", st.ClusterID, cmp.Or(st.LeaderID, "none"), st.Term)
	return printTopTable(w, st.Members, width)
}

// printTopTable prints the table, truncated to the width, and fills any remaining columns with sparklines.
func printTopTable(w io.Writer, members []cluster.MemberStatus, width int) error {
	var table strings.Builder
	t := tabwriter.NewWriter(&table, 0, 0, 1, ' ', 0)
	fmt.Fprintln(t, "NODE\tSTATE\tOPS/S\tP50\tP99\tCLIENTS\tKEYS\tDATA\tPROCESS\tLAG\t")
	recent := make([][]info.Sample, len(members))
	for i, m := range members {
		if len(m.Dashboard) == 0 {
			terminal.PrintText(t, "%s\t%s\t-\t-\t-\t-\t-\t-\t-\t%s\t\n", m.ID, clusteradmin.StateText(m), formatCount(float64(m.Lag)))
			continue
		}
		var p info.Dashboard
		if err := json.Unmarshal(m.Dashboard, &p); err != nil {
			return fmt.Errorf("statistics of %s: %w", m.ID, err)
		}
		last := info.Sample{}
		if n := len(p.Recent); n > 0 {
			last = p.Recent[n-1]
		}
		recent[i] = p.Recent
		terminal.PrintText(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", m.ID, clusteradmin.StateText(m), formatCount(p.OpsPerSecond), formatMicros(last.P50), formatMicros(last.P99),
			formatCount(float64(p.Clients)), formatCount(float64(p.Keys)), formatMemory(p.Memory), formatMemory(p.Resident), formatCount(float64(m.Lag)))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for i, line := range strings.Split(strings.TrimSuffix(table.String(), "\n"), "\n") {
		text := []rune(line)
		if spare := min(width-len(text), barsMax); i == 0 && spare >= len(barsTitle) {
			text = append(text, []rune(barsTitle)...)
		} else if i > 0 && spare > 0 {
			text = append(text, []rune(sparkline(recent[i-1], spare))...)
		}
		if _, err := fmt.Fprintln(w, strings.TrimRight(string(text[:min(len(text), width)]), " ")); err != nil {
			return err
		}
	}
	return printWriteTimes(w, members, recent)
}

// printWriteTimes prints a row for each member whose last sample has writes.
func printWriteTimes(w io.Writer, members []cluster.MemberStatus, recent [][]info.Sample) error {
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	header := "\nNODE\tWRITE\tQUEUE\tSYNC\tREPLICATION\tEXECUTION\n"
	for i, samples := range recent {
		if len(samples) == 0 || samples[len(samples)-1].WriteTime.Writes == 0 {
			continue
		}
		fmt.Fprint(t, header)
		header = ""
		mean := samples[len(samples)-1].WriteTime
		total := mean.Queue + mean.Sync + mean.Replication + mean.Execution
		terminal.PrintText(t, "%s\t%s\t%s\t%s\t%s\t%s\n", members[i].ID, formatMicros(total), formatMicros(mean.Queue),
			formatMicros(mean.Sync), formatMicros(mean.Replication), formatMicros(mean.Execution))
	}
	return t.Flush()
}

const barsTitle = "LAST MINUTES"

// formatCount formats a number in about five characters: 1234, 12.3k, 4.6M.
func formatCount(n float64) string {
	for _, unit := range []string{"", "k", "M", "G"} {
		switch {
		case n < 100 && unit != "":
			return fmt.Sprintf("%.1f%s", n, unit)
		case n < 1e4 && unit == "" || n < 1e3:
			return fmt.Sprintf("%.0f%s", n, unit)
		}
		n /= 1e3
	}
	return fmt.Sprintf("%.0fT", n)
}

func formatMicros(us int64) string {
	if us == 0 {
		return "-"
	}
	d := time.Duration(us) * time.Microsecond
	if d < 10*time.Microsecond {
		return d.String()
	}
	if d >= 10*time.Millisecond {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(10 * time.Microsecond).String()
}

// formatMemory formats a size in MiB or GiB.
func formatMemory(n int64) string {
	if n >= 1000<<20 {
		return fmt.Sprintf("%.1fG", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%.1fM", float64(n)/(1<<20))
}

const barsMax = 20

// sparkline draws the operation rate. Each bar is the maximum of several samples, scaled to the overall maximum.
func sparkline(recent []info.Sample, width int) string {
	each := (len(recent) + width - 1) / width
	var sums []int64
	top := int64(1)
	for i := 0; i < len(recent); i += each {
		sum := int64(0)
		for _, m := range recent[i:min(i+each, len(recent))] {
			sum = max(sum, m.Ops)
		}
		sums, top = append(sums, sum), max(top, sum)
	}
	levels := []rune(" ▁▂▃▄▅▆▇█")
	var b strings.Builder
	for _, s := range sums {
		b.WriteRune(levels[(s*int64(len(levels)-1)+top-1)/top])
	}
	return b.String()
}

// printTopOverview prints the nodes of all shards in one table.
func printTopOverview(w io.Writer, o *clusteradmin.Overview, width int) error {
	if len(o.Shards) == 0 {
		return cmp.Or(printTop(w, o.ClusterStatus, width), shardadmin.PrintProblems(w, o.ShardProblems))
	}
	var members []cluster.MemberStatus
	for _, s := range o.Shards {
		if s.Status == nil {
			members = append(members, cluster.MemberStatus{ID: clusteradmin.NodeName(s.Shard, "*"), State: cluster.StateUnreachable})
			continue
		}
		for _, m := range s.Status.Members {
			m.ID = clusteradmin.NodeName(s.Shard, m.ID)
			members = append(members, m)
		}
	}
	fmt.Fprintf(w, "cluster of %s\n\n", terminal.Count(len(o.Shards), "shard"))
	return cmp.Or(printTopTable(w, members, width), shardadmin.PrintProblems(w, o.ShardProblems))
}
