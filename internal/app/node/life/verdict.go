package life

import (
	"log/slog"
	"slices"
	"strings"
	"time"
)

// State names what a node is. Its rule says when it holds.
type State string

// Action is what a node does next.
type Action uint8

const (
	// Wait does nothing. In the stage Starting, the node goes on to start Raft.
	Wait Action = iota
	// Exit ends the process.
	Exit
	// Reopen starts again on the same data.
	Reopen
	// StartOver sets the data aside and starts again. A node that is not Closed first stops, and is then judged again.
	StartOver
	// AskRemoval asks the leader to remove this node.
	AskRemoval
	// StartAsOldCopy starts Raft without a vote until the node has caught up.
	StartAsOldCopy
	// Begin bootstraps a cluster.
	Begin
	// AskToJoin sends a join request.
	AskToJoin
	// AdoptServerID stores the id by which the cluster knows the node, and starts again.
	AdoptServerID
	// CallSuccessor connects to the nodes of a later generation that have answered, if Facts.CallsSuccessor says so. The
	// answers are only hints, and the handshake tells the node.
	CallSuccessor
	// Announce also tells the nodes of the node's own cluster that have answered where it is.
	Announce
	// StandDown is Announce for a sole voter that is held. It ends the serving of one that leads, whose process stays
	// and gives a backup.
	StandDown
	// ReportTwin notes a conflict, which fails the strict check.
	ReportTwin
	// TrustCopy lets an old copy lead alone.
	TrustCopy
	// ClearCopyMark forgets that a member has refused the directory as a copy.
	ClearCopyMark
	// Prove asks whether the cluster holds the writes of the former data. Delete and Keep act on the answer.
	Prove
	Delete
	Keep
)

// Standing says where a verdict's sentences are shown, besides the log.
type Standing uint8

const (
	// InOrder is shown nowhere.
	InOrder Standing = iota
	// Doubtful is a finding of the status, although the node serves.
	Doubtful
	// The node serves no data in the other three. The status, /readyz and the errors of commands say why.
	// An Outside node calls itself "joining", and tells other nodes that it is empty. An Out node calls itself "removed".
	Outside
	Out
	Refusing
)

// Verdict is what a node is, and what it does next.
type Verdict struct {
	State    State
	Action   Action
	Standing Standing
	// Holds is set if a node that is held must stay so. Any other verdict releases the node for good.
	Holds bool
	// Provisional is set if the node is about to serve or to find out why not, so that its start should wait.
	Provisional bool
	// Asks is set if the verdict rests on the answers of other nodes. The node must then ask them, and decide again,
	// before it acts.
	Asks bool
	// The node acts again after Pause if it is still in the State. That pause doubles up to PauseMax, if that is longer.
	Pause, PauseMax time.Duration
	// Headline, unless it is empty, is logged at Level, with Why and Advice. Either of those two may be empty.
	Headline    string
	Level       slog.Level
	Why, Advice string
}

// Text returns the sentences of the verdict in one line.
func (v Verdict) Text() string {
	text := v.Why
	if v.Advice != "" {
		text = strings.TrimSuffix(text, ".") + "; " + v.Advice
	}
	return strings.ReplaceAll(text, "\n", "; ")
}

// rule is one row of the table.
type rule struct {
	Verdict
	// has, hears and does are the row's words in ADR 55.
	has, hears, does string
	when             func(*Facts) bool
	// why and advice, unless they are nil, make the verdict's sentences from the facts.
	why, advice func(*Facts) string
}

// rulesByStage has the rules in their order. The last rule of each stage always fits.
var rulesByStage = [...][]rule{
	Closed:   closedRules,
	Starting: startingRules,
	Running:  slices.Concat(removedRules, emptyRules, soleVoterRules, memberRules),
}

// Decide returns the verdict of the first rule that fits the facts.
func Decide(f *Facts) Verdict {
	r := ruleFor(f)
	v := r.Verdict
	if r.why != nil {
		v.Why = r.why(f)
	}
	if r.advice != nil {
		v.Advice = r.advice(f)
	}
	return v
}

func ruleFor(f *Facts) *rule {
	rules := rulesByStage[f.Stage]
	for i := range rules[:len(rules)-1] {
		if rules[i].when(f) {
			return &rules[i]
		}
	}
	return &rules[len(rules)-1]
}

// BeginsIfEmpty reports whether a node with these settings would begin a cluster on an empty directory while all other
// nodes are silent.
func BeginsIfEmpty(s Settings) bool {
	f := Facts{Stage: Running, Settings: s, Listened: listenAmongOthers}
	f.Others = Others{Asked: true, Founders: []string{s.NodeID}, Agreed: 1}
	if s.NamesOthers {
		f.Others.Silent = []string{"the others"}
	}
	return Decide(&f).Action == Begin
}

// Advised returns the states that have an advice. The simulation must follow each of them.
func Advised() (states []State) {
	for _, r := range slices.Concat(rulesByStage[:]...) {
		if r.Advice != "" || r.advice != nil {
			states = append(states, r.State)
		}
	}
	return states
}
