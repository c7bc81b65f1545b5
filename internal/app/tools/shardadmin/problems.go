package shardadmin

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Problems describes what keeps slots from being served or moved. The result is never nil, so its JSON is an array.
func Problems(st *slots.Status) []string {
	problems, known := []string{}, true
	var claimed slots.Set
	for _, s := range st.Shards {
		if len(s.Foreign) > 0 {
			problems, known = append(problems, fmt.Sprintf("shard %s is unavailable, and ANOTHER CLUSTER OR AN EMPTY NODE "+
				"answers at %s; no client is sent there, and its slots answer CLUSTERDOWN; if its data are lost, see docs/operate/DISASTER.md",
				Name(s.Shard), strings.Join(s.Foreign, ", "))), false
		} else if err := checkAnswers(st, s.Shard); err != nil {
			problems, known = append(problems, err.Error()+
				`; if it runs, but all of its addresses have changed, "redoubt cluster add-shard" with a new one reconnects it`), false
		} else if err := checkUnfenced(&s); err != nil {
			problems, known = append(problems, err.Error()+"; it serves no keys, and no slots can move (see docs/operate/DISASTER.md)"), false
		}
		if !s.Lost.Empty() {
			problems = append(problems, fmt.Sprintf(`shard %s took over slots %s without their keys, which were lost (see docs/operate/DISASTER.md); `+
				`"redoubt cluster fence-shard %[1]s" clears this notice`, Name(s.Shard), s.Lost))
		}
		if !s.FarSiteLacks.Empty() && !s.AwaitsFarSite {
			problems = append(problems, farSiteLacks(&s))
		}
		claimed, known = claimed.Union(s.Owned), known && !s.Busy
	}
	if orphans := slots.All().Minus(claimed); known && !orphans.Empty() {
		problems = append(problems, fmt.Sprintf(`no shard owns slots %s; "redoubt cluster fence-shard %s" makes that shard take them over`,
			orphans, Name(st.Self)))
	}
	return append(problems, compareTimes(st)...)
}

// compareTimes describes the shards whose time is ahead of the earliest.
func compareTimes(st *slots.Status) (problems []string) {
	timed := slices.DeleteFunc(slices.Clone(st.Shards), func(s slots.ShardStatus) bool { return s.Time == 0 })
	if len(timed) < 2 {
		return nil
	}
	earliest := slices.MinFunc(timed, func(s, t slots.ShardStatus) int { return cmp.Compare(s.TimeOffset, t.TimeOffset) })
	for _, s := range timed {
		if ahead := time.Duration(s.TimeOffset-earliest.TimeOffset) * time.Millisecond; ahead > slots.TimeTolerance {
			problems = append(problems, fmt.Sprintf("the time of shard %s is %s ahead of shard %s's, so no slots move "+
				"between them; set the clocks right, and see %s",
				Name(s.Shard), ahead.Round(100*time.Millisecond), Name(earliest.Shard), finding.LogTimePage))
		}
	}
	return problems
}

// PrintProblems prints a paragraph with one line for each problem, if there are any.
func PrintProblems(w io.Writer, problems []string) (err error) {
	if len(problems) > 0 {
		_, err = fmt.Fprintln(w)
	}
	for _, p := range problems {
		err = cmp.Or(err, terminal.PrintText(w, "%s\n", p))
	}
	return err
}
