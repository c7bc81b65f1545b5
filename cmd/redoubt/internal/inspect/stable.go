package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// stableState is the printed form of a data directory's metadata.
type stableState struct {
	Identity storage.Identity `json:"identity"`
	Vote     storage.Vote     `json:"vote"`
	// Durable is the last log index known to be on disk. Weak is set if the log was not synced after every write.
	Durable uint64 `json:"durable_index"`
	Weak    bool   `json:"weak"`
	// Committed is the last index that the node knew to be committed, or 0 if unknown.
	Committed uint64            `json:"committed_index"`
	Book      cluster.BookState `json:"book"`
}

func stableCommand(i *inspector) *cobra.Command {
	return &cobra.Command{
		Use:   "stable DIR",
		Short: "Print the identity, term, vote, indexes and address book",
		Long: `Print the directory's identity, term and vote, the last log indexes known to be durable and committed,
and the last known addresses of the other nodes.`,
		Example: "  redoubt inspect stable /var/lib/redoubt --output json",
		Args:    cobra.ExactArgs(1),
		RunE:    func(_ *cobra.Command, args []string) error { return storage.WithView(args[0], i.stable) },
	}
}

// stable prints whatever is readable and returns the errors for the rest.
func (i *inspector) stable(v *storage.View) error {
	var s stableState
	var errs [4]error
	s.Identity, errs[0] = v.Identity()
	s.Vote, errs[1] = v.Vote()
	s.Durable, s.Weak, errs[2] = v.DurableIndex()
	s.Committed = v.Committed()
	errs[3] = v.Book(&s.Book)
	err := errors.Join(errs[:]...)
	if i.output == terminal.OutputJSON {
		return errors.Join(terminal.PrintJSON(i.out, s), err)
	}
	return errors.Join(s.print(i.out), err)
}

func (s *stableState) print(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	id := s.Identity
	terminal.PrintText(t, "node\t%s\n", cmp.Or(id.NodeID, "?"))
	terminal.PrintText(t, "instance\t%s, created %s\n", cmp.Or(id.Instance, "?"), id.Created.Format("2006-01-02 15:04:05Z"))
	terminal.PrintText(t, "cluster\t%s\n", cmp.Or(id.ClusterID, "none yet"))
	terminal.PrintText(t, "log store\t%s\n", cmp.Or(id.LogStore, "?"))
	fmt.Fprintf(t, "term\t%d\n", s.Vote.Term)
	terminal.PrintText(t, "voted for\t%s in term %d\n", cmp.Or(s.Vote.VotedFor, "nobody"), s.Vote.VotedTerm)
	weak := ""
	if s.Weak {
		weak = " (lose-acknowledged-writes: later entries were not synced one by one)"
	}
	terminal.PrintText(t, "log durable to\t%d%s\n", s.Durable, weak)
	if s.Committed == 0 {
		fmt.Fprintln(t, "committed to\tnot known")
	} else {
		fmt.Fprintf(t, "committed to\t%d at least\n", s.Committed)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Book.Nodes)) {
		e := s.Book.Nodes[name]
		terminal.PrintText(t, "address of %s\t%s, clients %s\n", name, e.Addr, cmp.Or(e.Resp, "?"))
	}
	return t.Flush()
}
