package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"text/tabwriter"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

// result is the record of one job.
type result struct {
	Proof       string   `json:"proof"`
	Command     string   `json:"command"`
	Commit      string   `json:"commit"`
	Fingerprint string   `json:"fingerprint,omitempty"`
	Sequels     []string `json:"sequels,omitempty"`
	counts
}

type counts struct {
	Runs       int `json:"runs"`
	Failed     int `json:"failed"`
	Violations int `json:"violations"`
	Operations int `json:"operations"`
	Faults     int `json:"faults"`
	// Repeated counts the runs that were made a second time, with the same fingerprint.
	Repeated int `json:"repeated,omitempty"`
	// Seconds are the CPU time of a simulation. A job that has the machine alone counts its real time for each core.
	Seconds float64 `json:"seconds"`
}

func (c counts) plus(o counts) counts {
	return counts{
		c.Runs + o.Runs, c.Failed + o.Failed, c.Violations + o.Violations, c.Operations + o.Operations,
		c.Faults + o.Faults, c.Repeated + o.Repeated, c.Seconds + o.Seconds,
	}
}

// summaryFormat is that of the line which scripts/soak.sh describes.
const summaryFormat = "%d seeds, %d failed, %d violations; %d operations; %d faults"

var summaryLine = regexp.MustCompile(`\d+ seeds, \d+ failed, \d+ violations; \d+ operations; \d+ faults`)

func (c counts) summary() string {
	return fmt.Sprintf(summaryFormat, c.Runs, c.Failed, c.Violations, c.Operations, c.Faults)
}

// countsOf returns those of one job, which has ended with err.
func countsOf(output string, err error) (sum counts) {
	for _, line := range summaryLine.FindAllString(output, -1) {
		var c counts
		_, _ = fmt.Sscanf(line, summaryFormat, &c.Runs, &c.Failed, &c.Violations, &c.Operations, &c.Faults) // It has matched.
		sum = sum.plus(c)
	}
	sum.Runs = 1
	sum.Repeated = len(linesAfter(output, repeatedLine))
	if err != nil || sum.Failed+sum.Violations > 0 {
		sum.Failed = 1
	}
	return sum
}

// ledger keeps results in a directory, as lines of JSON, and the output of each failure beside them. Processes may
// share the directory. It is safe for concurrent use.
type ledger struct {
	dir string

	mu        sync.Mutex
	byCommand map[string]result
	byProof   map[string]counts
}

func newLedger(dir string) *ledger {
	return &ledger{dir: dir, byCommand: make(map[string]result), byProof: make(map[string]counts)}
}

func (l *ledger) path() string { return filepath.Join(l.dir, "results.jsonl") }

func (l *ledger) logOf(r result) string {
	return filepath.Join(l.dir, fmt.Sprintf("%s-%08x.log", r.Proof, replay.Draw(r.Command)))
}

// load reads the results of earlier processes. The job of a line that a crash has torn runs again.
func (l *ledger) load() error {
	text, err := os.ReadFile(l.path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for line := range bytes.Lines(text) {
		var r result
		if json.Unmarshal(line, &r) == nil {
			l.remember(r)
		}
	}
	return err
}

func (l *ledger) remember(r result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byCommand[r.Command] = r
	l.byProof[r.Proof] = l.byProof[r.Proof].plus(r.counts)
}

func (l *ledger) add(r result, output string) error {
	l.remember(r)
	line, err := json.Marshal(r)
	if err = errors.Join(err, os.MkdirAll(l.dir, 0o755)); err != nil {
		return err
	}
	if r.Failed > 0 {
		if err := os.WriteFile(l.logOf(r), []byte(r.Command+"\n"+output), 0o644); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(l.path(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "\n%s", line) // The newline comes first, to end a torn line.
	return errors.Join(err, f.Close())
}

func (l *ledger) find(command string) (result, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, ok := l.byCommand[command]
	return r, ok
}

func (l *ledger) total(proof string) counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byProof[proof]
}

func (l *ledger) describeFailure(r result) string {
	return fmt.Sprintf("FAILED at %s, see %s\n    %s", r.Commit, l.logOf(r), r.Command)
}

// print writes all failures, and a table of all results.
func (l *ledger) print(out io.Writer) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(out, "\nAll pieces in %s:\n", l.dir)
	for _, command := range slices.Sorted(maps.Keys(l.byCommand)) {
		if r := l.byCommand[command]; r.Failed > 0 {
			fmt.Fprintln(out, l.describeFailure(r))
		}
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "proof\truns\tfailed\toperations\tfaults\tviolations\trepeated\tcore minutes\t")
	for _, proof := range slices.Sorted(maps.Keys(l.byProof)) {
		c := l.byProof[proof]
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\t%d\t%.1f\t\n",
			proof, c.Runs, c.Failed, c.Operations, c.Faults, c.Violations, c.Repeated, c.Seconds/60)
	}
	return table.Flush()
}
