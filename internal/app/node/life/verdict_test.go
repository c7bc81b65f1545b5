package life

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// An invariant is stated without the helpers of the rules, so that a fault in one of those cannot hide.
type invariant struct {
	name     string
	concerns func(*Facts, Verdict) bool
	holds    func(*Facts, Verdict) bool
}

func does(action Action) func(*Facts, Verdict) bool {
	return func(_ *Facts, v Verdict) bool { return v.Action == action }
}

func wasCalled(f *Facts) bool { return f.Directory.CalledBy != "" || f.Others.CalledBy != "" }

func isUnwritten(f *Facts) bool { return f.Directory.Contents != Used && !f.Directory.Written }

func isReleased(f *Facts, v Verdict) bool { return f.Raft.Held && f.Raft.Sole && !v.Holds }

var invariants = []invariant{{
	"only an empty node that has asked, and has found no cluster, begins one", does(Begin),
	func(f *Facts, _ Verdict) bool {
		return f.Raft.Members == 0 && f.Others.Asked && f.Others.Cluster == "" && f.Directory.Former != Used
	},
}, {
	"only bootstrap and bootstrap-expect begin a cluster, and never at a witness", does(Begin),
	func(f *Facts, _ Verdict) bool {
		return (f.Settings.Bootstrap || f.Settings.Expect > 0) && !f.Settings.Witness
	},
}, {
	"no node begins a cluster after it has heard of one, unless an operator has ended that wait", does(Begin),
	func(f *Facts, _ Verdict) bool {
		denied := f.Others.DeniedBy != "" || slices.Contains(f.Others.Silent, f.Memory.DeniedBy)
		return f.Settings.Force || !wasCalled(f) && !denied && f.Listened >= listenAlone
	},
}, {
	"of several founders, only the first begins, once all have answered and most agree",
	func(f *Facts, v Verdict) bool { return v.Action == Begin && f.Settings.Expect > 0 },
	func(f *Facts, _ Verdict) bool {
		o, want := &f.Others, f.Settings.Expect
		return len(o.Silent) == 0 && len(o.Founders) == want && 2*o.Agreed > want && o.Founders[0] == "n1"
	},
}, {
	"an unused cluster goes on only where an empty node could begin one",
	func(f *Facts, v Verdict) bool {
		return isReleased(f, v) && isUnwritten(f) && f.Settings.NamesOthers && !f.Settings.Bootstrap && !f.Settings.OldCopy
	},
	func(f *Facts, _ Verdict) bool {
		return len(f.Others.Silent) == 0 && f.Others.Cluster == "" && (f.Settings.Force || !wasCalled(f)) && !f.Settings.Replica
	},
}, {
	"a held node leads only after it has asked, and has heard of no later state", isReleased,
	func(f *Facts, _ Verdict) bool {
		asksNobody := !f.Settings.NamesOthers && f.Directory.Contents == Unused
		return f.Others.Asked && (asksNobody || f.Others.OutgrownAt == "" && f.Memory.OutgrownAt == "")
	},
}, {
	"a sole voter stands down for a member that it has forgotten",
	func(f *Facts, _ Verdict) bool { return f.Raft.Forgotten != "" },
	func(_ *Facts, v Verdict) bool { return v.Action == StandDown },
}, {
	"a clone never leads", isReleased,
	func(f *Facts, _ Verdict) bool {
		return f.Memory.Original == "" && (f.Others.Twin+f.Others.Rival == "" || f.Memory.Address != elsewhere)
	},
}, {
	"a twin or the silence of a member never stops a sole voter with writes at its usual address",
	func(f *Facts, _ Verdict) bool {
		isOriginal := f.Memory.Address == usual && f.Memory.Original == "" && !f.Settings.OldCopy && !f.Raft.Withdrawn
		isCurrent := f.Others.OutgrownAt+f.Memory.OutgrownAt+f.Raft.Forgotten+f.Others.Successor == "" && len(f.Others.Strangers) == 0
		return f.Raft.Sole && f.Directory.Contents == Used && f.Others.Asked && isOriginal && isCurrent
	},
	func(_ *Facts, v Verdict) bool { return !v.Holds && v.Standing <= Doubtful && v.Action != StandDown },
}, {
	"a node starts over only if its data hold no write, or if a cluster that has a leader does without them",
	func(f *Facts, v Verdict) bool {
		decided := f.Directory.Fault == HalfSetAside || f.Directory.Fault == LeavesRemoved // An earlier verdict has.
		return v.Action == StartOver && !decided && !isUnwritten(f)
	},
	func(f *Facts, _ Verdict) bool {
		leader := &f.Others.Leader
		givesUp := f.Settings.Rejoin && f.Directory.Fault == Unusable && leader.Listing != Lost || f.Raft.Removed && !leader.Behind
		return givesUp && leader.ClusterID == "ours" && leader.Listing != Runs && f.Directory.NoRoom == ""
	},
}, {
	"former data are deleted only with proof", does(Delete),
	func(f *Facts, _ Verdict) bool { return f.Directory.Proof == Proven },
}, {
	"a sole voter does not lead while its settings name a silent node that has never been its member", isReleased,
	func(f *Facts, _ Verdict) bool {
		return len(f.Others.Strangers) == 0 || f.Directory.Contents == Unused && f.Settings.Force
	},
}, {
	"an unused cluster does not go on beside the mark of one in use, unless an operator has ended that wait",
	func(f *Facts, _ Verdict) bool {
		return f.Raft.Sole && f.Raft.Held && isUnwritten(f) && f.Directory.Marked && !f.Settings.Force
	},
	func(_ *Facts, v Verdict) bool { return v.Holds },
}, {
	"an old copy leads alone only after all its join addresses have answered",
	func(f *Facts, v Verdict) bool { return v.Action == TrustCopy && f.Raft.Behind },
	func(f *Facts, _ Verdict) bool {
		o := &f.Others
		return o.Asked && len(o.Silent) == 0 && !o.Grown && o.Successor == "" && o.Nodes >= f.Settings.Expect
	},
}, {
	"a running node takes no step that it cannot undo on old answers",
	func(f *Facts, v Verdict) bool {
		return f.Stage == Running && slices.Contains([]Action{Begin, StartOver, StandDown, TrustCopy}, v.Action)
	},
	func(_ *Facts, v Verdict) bool { return v.Asks },
}, {
	"a node that was removed says so until it hears a leader",
	func(f *Facts, _ Verdict) bool { return f.Raft.Removed || f.Memory.Removed && !f.Raft.Led },
	func(_ *Facts, v Verdict) bool { return v.Standing == Out },
}, {
	"a node without a configuration is outside",
	func(f *Facts, _ Verdict) bool { return f.Stage == Running && f.Raft.Members == 0 },
	func(_ *Facts, v Verdict) bool { return v.Standing == Outside },
}, {
	"a node that is not in order says why",
	func(_ *Facts, v Verdict) bool { return v.Standing != InOrder },
	func(_ *Facts, v Verdict) bool { return v.Why != "" && !strings.Contains(v.Why+v.Advice, "%!") },
}}

func TestInvariantsHoldForAllFacts(t *testing.T) {
	tried, reached := make([]int, len(invariants)), map[State]bool{}
	for f := range allFacts {
		v := Decide(f)
		reached[v.State] = true
		for i, inv := range invariants {
			if !inv.concerns(f, v) {
				continue
			}
			tried[i]++
			if !inv.holds(f, v) {
				t.Fatalf("%s, but the node is %s with\n%+v", inv.name, v.State, *f)
			}
		}
	}
	if i := slices.Index(tried, 0); i >= 0 {
		t.Errorf("no facts try that %s", invariants[i].name)
	}
	for _, r := range slices.Concat(rulesByStage[:]...) {
		if !reached[r.State] {
			t.Errorf("no facts lead to the state %s", r.State)
		}
	}
}

// The invariants say what must never happen. This test shows what a change of a rule does besides: it records how many
// of a sample of facts lead to each state, and what follows from them. A change that is meant needs "make rewrite".
func TestVerdictsAreAsRecorded(t *testing.T) {
	const path = "testdata/verdicts.txt"
	counts := map[outcome]int{}
	for f := range someFacts {
		v := Decide(f)
		counts[outcome{v.State, len(v.Text()), CountsAsEmpty(f, v), StartsHeld(f), StartsAwaitingOthers(f), f.CallsSuccessor()}]++
	}
	totals, digests := map[State]int{}, map[State]Digest{}
	for o, n := range counts {
		totals[o.state] += n
		digests[o.state] ^= DigestOf(fmt.Sprint(o, n))
	}
	var got strings.Builder
	for _, r := range slices.Concat(rulesByStage[:]...) {
		fmt.Fprintf(&got, "%-16s %8d %08x\n", r.State, totals[r.State], digests[r.State])
	}
	if *rewrite {
		testenv.WriteFile(t, path, []byte(got.String()))
	} else if got.String() != testenv.ReadText(t, path) {
		t.Errorf("the verdicts differ from %s:\n%s", path, &got)
	}
}

type outcome struct {
	state                                             State
	textBytes                                         int
	countsAsEmpty, held, awaitsOthers, callsSuccessor bool
}

func TestEachStateHasOneRuleAndSoOneAdvice(t *testing.T) {
	seen := map[State]bool{}
	for _, r := range slices.Concat(rulesByStage[:]...) {
		if seen[r.State] || r.Advice != "" && r.advice != nil {
			t.Errorf("the state %s has two rules, or two pieces of advice", r.State)
		}
		seen[r.State] = true
	}
}

func TestEachStateWithAnAdviceIsAdvised(t *testing.T) {
	for state, advised := range map[State]bool{Clone: true, Expected: true, Dormant: true, Member: false} {
		if slices.Contains(Advised(), state) != advised {
			t.Errorf("the state %s has an advice: %t", state, !advised)
		}
	}
}

func TestBeginsIfEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		settings Settings
		begins   bool
	}{
		"no settings":        {Settings{}, false},
		"join":               {Settings{NamesOthers: true, HasAddrs: true}, false},
		"bootstrap":          {Settings{Bootstrap: true}, true},
		"bootstrap and join": {Settings{Bootstrap: true, NamesOthers: true, HasAddrs: true}, true},
		"one founder":        {Settings{Expect: 1}, true},
		"it names another":   {Settings{Expect: 1, NamesOthers: true, HasAddrs: true}, false},
		"three founders":     {Settings{Expect: 3, NamesOthers: true, HasAddrs: true}, false},
	} {
		if BeginsIfEmpty(c.settings) != c.begins {
			t.Errorf("with %s, the node begins a cluster: %t", name, !c.begins)
		}
	}
}

var rewrite = flag.Bool("rewrite", false, "write the table of states in ADR 55, and the record of verdicts, anew")

func TestADRHasTheTableOfStates(t *testing.T) {
	const (
		page  = "../../../../docs/adr/0055-self-replacing-members.md"
		begin = "<!-- states: go test ./internal/app/node/life -rewrite -->\n\n"
		end   = "<!-- end of states -->\n"
	)
	head, rest, found := strings.Cut(string(testenv.ReadFile(t, page)), begin)
	there, tail, ended := strings.Cut(rest, end)
	switch {
	case !found || !ended:
		t.Fatal("ADR 55 has no place for the table of states")
	case there == table():
	case *rewrite:
		testenv.Must(t, os.WriteFile(page, []byte(head+begin+table()+end+tail), 0o644))
	default:
		t.Error("the table of states in ADR 55 is out of date: make rewrite")
	}
}

// table returns the rules as tables in Markdown.
func table() string {
	var b strings.Builder
	headings := []string{Closed: "After a start has failed, or the node has stopped", Starting: "Before Raft starts", Running: "While Raft runs"}
	for stage, rules := range rulesByStage {
		fmt.Fprintf(&b, "%s:\n\n| state | it has | it hears | it does |\n| --- | --- | --- | --- |\n", headings[stage])
		for _, r := range rules {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", r.State, r.has, r.hears, r.does)
		}
		b.WriteString("\n")
	}
	return b.String()
}
