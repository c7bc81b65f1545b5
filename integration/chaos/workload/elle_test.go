package workload_test

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var (
	elleLine = regexp.MustCompile(`^\{:index (\d+) :time \d+ :process (\d+) :type :(invoke|ok|fail|info) :f :txn ` +
		`(:via :\w+ :shared \w+) :value \[((?:(?:\[:append \d+ \d+\]|\[:r \d+ (?:nil|\[[\d ]+\])\]) ?)+)\]\}$`)
	elleStep     = regexp.MustCompile(`\[:(append|r) (\d+) \[?([\d ]*)`)
	elleList     = regexp.MustCompile(`\[[\d ]+\]`)
	elleOutcomes = map[string]check.Outcome{"ok": check.Acked, "fail": check.Refused, "info": check.Unknown}
)

const (
	elleClients      = 6 // gives each way into the cluster a shared and a plain connection
	elleKeysPerGroup = 8
	elleLinesWanted  = 4000
)

// elleText collects a history, and calls enough once that has elleLinesWanted lines.
type elleText struct {
	lines  []string
	enough func()
}

func (e *elleText) Write(line []byte) (int, error) {
	e.lines = append(e.lines, strings.TrimSuffix(string(line), "\n"))
	if len(e.lines) == elleLinesWanted {
		e.enough()
	}
	return len(line), nil
}

// recordForElle runs the workload on a fake server. With a proxy, that server also stands for the other ways in.
func recordForElle(t *testing.T, f fault, withProxy bool) []string {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	server := startFake(t, f)
	text := &elleText{enough: cancel}
	o := workload.Options{Nodes: server.nodes, Clients: elleClients, Seed: 1, Elle: text}
	if withProxy {
		o.Proxies = []func() string{func() string { return server.addr }}
		o.Standalone = func(addr string) string { return addr }
	}
	w, err := workload.New("append", o)
	testenv.Must(t, err)
	w.Run(ctx)
	testenv.Must(t, w.Final(t.Context()))
	return text.lines
}

// parsedHistory is what a reader learns from the lines alone.
type parsedHistory struct {
	groups      map[int][]check.Txn // Their times are the numbers of the lines, as they are for Elle.
	types       map[string]int
	routes      map[string]int // counts the acknowledged transactions
	inFlightMax int
}

// parseElle fails the test unless the lines keep Elle's rules for processes.
func parseElle(t *testing.T, lines []string) parsedHistory {
	h := parsedHistory{groups: map[int][]check.Txn{}, types: map[string]int{}, routes: map[string]int{}}
	invoked := map[string]int{} // the line of each process's open invocation
	ended := map[string]bool{}  // the processes that have had an unknown outcome
	for i, line := range lines {
		m := elleLine.FindStringSubmatch(line)
		if m == nil || m[1] != strconv.Itoa(i) {
			t.Fatalf("line %d is malformed: %s", i, line)
		}
		process, kind, route, value := m[2], m[3], m[4], m[5]
		h.types[kind]++
		call, open := invoked[process]
		if ended[process] || open == (kind == "invoke") {
			t.Fatalf("the process cannot do this now: %s", line)
		}
		if kind == "invoke" {
			invoked[process] = i
			h.inFlightMax = max(h.inFlightMax, len(invoked))
			continue
		}
		delete(invoked, process)
		ended[process] = kind == "info"
		if kind == "ok" {
			h.routes[route]++
		}
		if !strings.HasSuffix(lines[call], route+" :value ["+elleList.ReplaceAllString(value, "nil")+"]}") {
			t.Fatalf("%s\ndoes not complete\n%s", line, lines[call])
		}
		group, ops := parseElleSteps(value)
		span := check.Span{Call: int64(call), Return: int64(i)}
		h.groups[group] = append(h.groups[group], check.Txn{Outcome: elleOutcomes[kind], Span: span, Ops: ops})
	}
	if len(invoked) > 0 {
		t.Errorf("the invocations in these lines have no completion: %v", invoked)
	}
	return h
}

func parseElleSteps(value string) (group int, ops []check.TxnOp) {
	for _, m := range elleStep.FindAllStringSubmatch(value, -1) {
		key, _ := strconv.Atoi(m[2])
		group = key / elleKeysPerGroup
		op := check.TxnOp{Key: key % elleKeysPerGroup, Append: m[1] == "append"}
		for field := range strings.FieldsSeq(m[3]) {
			element, _ := strconv.Atoi(field)
			if op.Append {
				op.Value = element
			} else {
				op.Read = append(op.Read, element)
			}
		}
		ops = append(ops, op)
	}
	return group, ops
}

// violations judges the history with our own checker, which here stands in for Elle.
func (h parsedHistory) violations(t *testing.T) (found []string) {
	for group, txns := range h.groups {
		verdict := check.Append(strconv.Itoa(group), txns, time.Minute)
		if verdict.Undecided {
			t.Errorf("group %d is undecided", group)
		}
		if len(verdict.Violations) > 0 {
			return verdict.Violations
		}
	}
	return nil
}

func TestElleHistoryTellsTheThreeOutcomes(t *testing.T) {
	h := parseElle(t, recordForElle(t, fault{drop: 20}, false))
	if h.types["ok"] == 0 || h.types["fail"] == 0 || h.types["info"] == 0 {
		t.Errorf("an outcome is missing: %v", h.types)
	}
	if found := h.violations(t); found != nil {
		t.Errorf("the history of a correct server has violations: %.2000s", found)
	}
}

func TestElleHistoryCoversAllConnections(t *testing.T) {
	h := parseElle(t, recordForElle(t, fault{}, true))
	for _, via := range []string{"node", "standalone", "proxy"} {
		for _, shared := range []bool{false, true} {
			if route := fmt.Sprintf(":via :%s :shared %t", via, shared); h.routes[route] == 0 {
				t.Errorf("no transaction has %s: %v", route, h.routes)
			}
		}
	}
	if h.inFlightMax <= elleClients {
		t.Errorf("%d connections had at most %d transactions in flight", elleClients, h.inFlightMax)
	}
	for group, txns := range h.groups {
		if last := txns[len(txns)-1]; len(last.Ops) != elleKeysPerGroup || last.Call < elleLinesWanted {
			t.Errorf("group %d is not read after the run, but ends with %v", group, last)
		}
	}
}

// Stale reads are serializable, so only the order of the lines can give them away.
func TestElleHistoryShowsStaleReads(t *testing.T) {
	if parseElle(t, recordForElle(t, fault{stale: 200}, false)).violations(t) == nil {
		t.Error("the history hides the stale reads")
	}
}
