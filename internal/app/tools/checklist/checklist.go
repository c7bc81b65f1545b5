// Package checklist goes through the production checklist of docs/operate/PRODUCTION.md on a running cluster.
//
// Run first surveys the cluster as an ordinary client: the status of every shard, and the INFO, some settings and the
// default user of every node. It then judges each item of the table in items.go, as a pure function of that survey. It
// changes nothing, and reads no secret. Before the survey, it has each leader list its archive (listing.go).
//
// An item is OK only if everything that it rests on was seen. For example, if one of three nodes refuses CONFIG GET,
// "node-tls" is Unknown although the other two have it, and that blocks as a failure does. What no node can see, such
// as a firewall, is listed as Unchecked.
package checklist

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// Verdict is the outcome of one item.
type Verdict string

// The verdicts.
const (
	OK        Verdict = "ok"
	Warning   Verdict = "warning"   // It is a risk that an operator may take on purpose.
	Unknown   Verdict = "unknown"   // A node did not tell.
	Failed    Verdict = "failed"    // Data, availability or access is at risk.
	Unchecked Verdict = "unchecked" // It cannot be seen from here, or was left out on request.
)

// bySeverity orders the verdicts of findings. An item gets the worst of them.
var bySeverity = []Verdict{OK, Warning, Unknown, Failed}

// Blocks reports whether the verdict makes the whole check fail.
func (v Verdict) Blocks() bool { return v == Failed || v == Unknown }

// Report is the outcome of the whole checklist.
type Report struct {
	Ready bool `json:"ready"`
	// Blockers names the items that keep the cluster from being ready.
	Blockers []string `json:"blockers,omitempty"`
	Items    []Result `json:"items"`
}

// Result is the outcome of one item.
type Result struct {
	Name        string  `json:"name"`
	Requirement string  `json:"requirement"`
	Verdict     Verdict `json:"verdict"`
	// Findings say what is amiss, and on which nodes.
	Findings []string `json:"findings,omitempty"`
}

// Run judges all items but those named in except. It fails only for an unknown name, or if the node at a.Addr does not
// give its status.
func Run(ctx context.Context, a *clusterclient.Admin, health clusteradmin.Check, except []string) (*Report, error) {
	var names []string
	for _, it := range items {
		names = append(names, it.name)
	}
	for _, name := range except {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("the checklist has no item %q; it has %s", name, strings.Join(names, ", "))
		}
	}
	s, err := awaitSurvey(ctx, a, health)
	if err != nil {
		return nil, err
	}
	r := judge(s, except)
	addStaleLists(ctx, a, s, r)
	return r, nil
}

func judge(s *survey, except []string) *Report {
	r := new(Report)
	for _, it := range items {
		result := Result{Name: it.name, Requirement: it.requirement, Verdict: Unchecked}
		if it.check != nil && !slices.Contains(except, it.name) {
			f := &findings{worst: OK}
			it.check(s, f)
			addNodeFindings(s, it.name, f)
			addShardFindings(s, it.name, f)
			result.Verdict, result.Findings = f.worst, f.lines()
		}
		if result.Verdict.Blocks() {
			r.Blockers = append(r.Blockers, it.name)
		}
		r.Items = append(r.Items, result)
	}
	r.Ready = len(r.Blockers) == 0
	return r
}

// addNodeFindings fails an item for what the nodes report under its name, as the strict check does.
func addNodeFindings(s *survey, topic string, f *findings) {
	for _, each := range s.shards {
		for _, n := range each.nodes {
			f.subject = n.name
			for _, found := range n.Findings {
				if found.Topic == topic {
					f.add(Failed, "%s", found.Text)
				}
			}
		}
	}
}

func addShardFindings(s *survey, topic string, f *findings) {
	f.subject = ""
	for _, d := range s.shardFindings {
		if d.Topic == topic {
			f.add(Failed, "%s", d.Text)
		}
	}
	if topic == finding.Settings {
		for _, text := range s.uncompared {
			f.add(Warning, "%s", text)
		}
	}
}

// findings collects what is amiss with one item. Equal findings of several nodes or shards share a line.
type findings struct {
	worst Verdict
	// subject is the node or shard that is being judged. It is empty for the whole cluster.
	subject  string
	texts    []string
	subjects map[string][]string // by text
}

func (f *findings) add(v Verdict, format string, args ...any) {
	if slices.Index(bySeverity, v) > slices.Index(bySeverity, f.worst) {
		f.worst = v
	}
	if f.subjects == nil {
		f.subjects = make(map[string][]string)
	}
	text := fmt.Sprintf(format, args...)
	if _, seen := f.subjects[text]; !seen {
		f.texts = append(f.texts, text)
	}
	f.subjects[text] = append(f.subjects[text], f.subject)
}

func (f *findings) lines() (lines []string) {
	for _, text := range f.texts {
		if who := strings.Join(slices.Compact(f.subjects[text]), ", "); who != "" {
			text = who + ": " + text
		}
		lines = append(lines, text)
	}
	return lines
}
