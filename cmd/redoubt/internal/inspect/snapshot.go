package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// Snapshot is the printed form of a snapshot.
type Snapshot struct {
	ID      string   `json:"id"`
	Index   uint64   `json:"index"`
	Term    uint64   `json:"term"`
	Bytes   int64    `json:"bytes"`
	Members []string `json:"members"`
	Damage  string   `json:"damage,omitempty"`
	// State is set only for the newest intact snapshot.
	State *keySummary `json:"state,omitempty"`
}

// keySummary counts the keys of a snapshot.
type keySummary struct {
	ClusterID string     `json:"cluster_id"`
	LogTime   time.Time  `json:"log_time"`
	Keys      []keyCount `json:"keys"`
	Largest   []largeKey `json:"largest"`
	// Slots is nil in a cluster without other shards.
	Slots *slots.State `json:"slots,omitempty"`
}

// keyCount sums up the keys of one type in one database. Bytes is the estimate of MEMORY USAGE.
type keyCount struct {
	DB       int    `json:"db"`
	Type     string `json:"type"`
	Keys     int    `json:"keys"`
	Expiring int    `json:"expiring"`
	Bytes    int64  `json:"bytes"`
}

type largeKey struct {
	DB    int    `json:"db"`
	Key   string `json:"key"`
	Type  string `json:"type"`
	Bytes int64  `json:"bytes"`
}

func snapshotCommand(i *inspector) *cobra.Command {
	var largest int
	cmd := &cobra.Command{
		Use:   "snapshot DIR",
		Short: "List the snapshots and summarize the newest one's keys",
		Long: `List a stopped node's snapshots, newest first. The newest intact one is loaded into memory to show its
key counts, expiring keys and memory use by database and type, and its largest keys. For a shard it also shows
the slots; the counts then include hidden keys of slots that are arriving or have left.`,
		Example: "  redoubt inspect snapshot /var/lib/redoubt --largest 20",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return storage.WithView(args[0], func(v *storage.View) error { return i.snapshots(v, max(largest, 0)) })
		},
	}
	cmd.Flags().IntVar(&largest, "largest", 10, "how many of the largest `keys` to list")
	return cmd
}

func (i *inspector) snapshots(v *storage.View, largest int) error {
	files, err := v.Snapshots()
	errs := []error{err}
	texts := []Snapshot{}
	read := false
	for _, f := range files {
		t := Snapshot{ID: f.Meta.ID, Index: f.Meta.Index, Term: f.Meta.Term, Bytes: f.Meta.Size}
		for _, s := range f.Meta.Configuration.Servers {
			t.Members = append(t.Members, fmt.Sprintf("%s %s %s", s.ID, strings.ToLower(s.Suffrage.String()), s.Address))
		}
		err := f.Err
		if !read && f.Meta.Index != 0 { // A damaged state is read too, to locate the damage.
			m, readErr := readState(f.Path)
			if err = errors.Join(err, readErr); err == nil {
				t.State, read = countKeys(m, largest), true
			}
		}
		if err != nil {
			t.Damage = err.Error()
			errs = append(errs, err)
		}
		texts = append(texts, t)
	}
	if i.output == terminal.OutputJSON {
		errs = append(errs, terminal.PrintJSON(i.out, texts))
	} else {
		errs = append(errs, printSnapshots(i.out, texts))
	}
	return errors.Join(errs...)
}

func readState(path string) (*fsm.Machine, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	m := fsm.New()
	if err := m.Restore(f); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

func countKeys(m *fsm.Machine, largest int) *keySummary {
	t := &keySummary{ClusterID: m.Cluster().ID, LogTime: time.UnixMilli(m.Now()).UTC(), Slots: m.Slots()}
	type group struct {
		db  int
		typ string
	}
	counts := make(map[group]*keyCount)
	bySize := func(a, b largeKey) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Key, b.Key)) }
	m.ForEachKey(func(k fsm.KeyInfo) {
		c := counts[group{k.DB, k.Type}]
		if c == nil {
			c = &keyCount{DB: k.DB, Type: k.Type}
			counts[group{k.DB, k.Type}] = c
		}
		c.Keys++
		c.Bytes += k.Bytes
		if k.ExpireAt != 0 {
			c.Expiring++
		}
		l := largeKey{k.DB, k.Key, k.Type, k.Bytes}
		if at, _ := slices.BinarySearchFunc(t.Largest, l, bySize); at < largest {
			t.Largest = slices.Insert(t.Largest, at, l)
			t.Largest = t.Largest[:min(len(t.Largest), largest)]
		}
	})
	for _, c := range counts {
		t.Keys = append(t.Keys, *c)
	}
	slices.SortFunc(t.Keys, func(a, b keyCount) int { return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Type, b.Type)) })
	return t
}

func printSnapshots(w io.Writer, all []Snapshot) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(w, "there is no snapshot: all data are in the log")
		return err
	}
	for _, s := range all {
		terminal.PrintText(w, "snapshot %s\n  entry %d of term %d, %d bytes, members: %s\n", s.ID, s.Index, s.Term, s.Bytes, strings.Join(s.Members, ", "))
		if s.Damage != "" {
			fmt.Fprintln(w, "  DAMAGED, see below")
		}
		if s.State == nil {
			continue
		}
		terminal.PrintText(w, "  cluster %s, log time %s\n\n", s.State.ClusterID, s.State.LogTime.Format("2006-01-02 15:04:05Z"))
		printSlots(w, s.State.Slots)
		t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "  DB\tTYPE\tKEYS\tEXPIRING\tBYTES")
		for _, c := range s.State.Keys {
			fmt.Fprintf(t, "  %d\t%s\t%d\t%d\t%d\n", c.DB, c.Type, c.Keys, c.Expiring, c.Bytes)
		}
		if len(s.State.Largest) > 0 {
			fmt.Fprintln(t, "\t\t\t\t\n  DB\tTYPE\tBYTES\tLARGEST KEYS\t")
		}
		for _, l := range s.State.Largest {
			fmt.Fprintf(t, "  %d\t%s\t%d\t%s\t\n", l.DB, l.Type, l.Bytes, shortText(l.Key))
		}
		if err := t.Flush(); err != nil {
			return err
		}
		fmt.Fprintln(w)
	}
	return nil
}
