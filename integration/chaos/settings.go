package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// tuner is the workload of the mode tuned. Its clients set and read two settings at random nodes, always to one value,
// and the history of each shard must be that of a register. It is not in package workload, whose clients have keys and
// may not send CONFIG.
type tuner struct {
	shards  *fault.Shards
	seed    uint64
	started time.Time

	mu     sync.Mutex
	value  int64                // the last one written
	ops    [][]check.RegisterOp // by shard
	report workload.Report
}

const (
	tunerClients = 3
	tunerPeriod  = 300 * time.Millisecond
	// tunedValueMin is above the defaults of both settings, which stand for the empty register.
	tunedValueMin     = 100
	tunerCheckTimeout = time.Minute
)

// tunedSettings do no harm at any value. A cluster keeps the second only from level 19 on.
var tunedSettings = [2]string{keptsettings.LFUFactor, "min-replicas-max-lag"}

func newTuner(shards *fault.Shards, seed uint64, started time.Time) *tuner {
	return &tuner{shards: shards, seed: seed, started: started, value: tunedValueMin, ops: make([][]check.RegisterOp, shards.Count())}
}

// Name implements workload.Workload.
func (t *tuner) Name() string { return "settings" }

// Run implements workload.Workload.
func (t *tuner) Run(ctx context.Context) {
	var clients sync.WaitGroup
	for client := range tunerClients {
		r := rand.New(rand.NewPCG(t.seed, uint64(client)))
		clients.Go(func() {
			for tick.Sleep(ctx, time.Duration(r.Int64N(int64(2*tunerPeriod)))) {
				t.operate(client, r)
			}
		})
	}
	clients.Wait()
}

func (t *tuner) operate(client int, r *rand.Rand) {
	shard := r.IntN(t.shards.Count())
	n := t.shards.AnyNodeOf(shard, r)
	if n == nil {
		return
	}
	conn, err := n.Connect()
	if err != nil {
		return
	}
	defer conn.Close()
	// An empty node does not know yet that the settings are kept, so CONFIG SET would change that node alone.
	if keeps, _ := t.read(conn, n, shard, client); keeps && r.IntN(2) == 0 {
		t.write(conn, shard, client)
	}
}

func (t *tuner) now() int64 { return int64(time.Since(t.started)) }

// read records the value of a node that claims to be up to date. keeps is also set if the node is behind.
func (t *tuner) read(conn *respclient.Conn, n *fault.Node, shard, client int) (keeps, recorded bool) {
	op := check.RegisterOp{Client: client, Kind: check.Get}
	op.Call = t.now()
	view, err := viewAt(conn)
	if err != nil || view.Behind {
		return view.State != nil, false
	}
	reply, err := respclient.Check(conn.Do("CONFIG", "GET", tunedSettings[0], tunedSettings[1]))
	words := reply.Strings()
	if err != nil || len(words) != 4 {
		return false, false
	}
	op.Return, op.Value = t.now(), tunedValue(words[1])
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case view.State == nil:
		t.violatefLocked("%s keeps no settings at %s", n.ID, op.Span)
	case op.Value != tunedValue(words[3]):
		t.violatefLocked("%s has %q at %s, which no call has set", n.ID, words, op.Span)
	default:
		t.ops[shard] = append(t.ops[shard], op)
		t.report.Reads++
	}
	return view.State != nil, true
}

// violationsMax limits those of single reads, which tend to repeat.
const violationsMax = 10

func (t *tuner) violatefLocked(format string, args ...any) {
	if len(t.report.Violations) < violationsMax {
		t.report.Violations = append(t.report.Violations, fmt.Sprintf(format, args...))
	}
}

func viewAt(conn *respclient.Conn) (view keptsettings.View, _ error) {
	reply, err := respclient.Check(conn.Do("CONFIG", "GET", keptsettings.ViewName))
	if words := reply.Strings(); err == nil && len(words) == 2 {
		err = json.Unmarshal([]byte(words[1]), &view)
		return view, err
	}
	return view, errors.Join(errors.New("no view of the settings"), err)
}

func tunedValue(text string) int64 {
	if value, _ := strconv.ParseInt(text, 10, 64); value > tunedValueMin {
		return value
	}
	return 0
}

func (t *tuner) write(conn *respclient.Conn, shard, client int) {
	t.mu.Lock()
	t.value++
	op := check.RegisterOp{Client: client, Kind: check.Set, Value: t.value}
	t.mu.Unlock()
	text := strconv.FormatInt(op.Value, 10)
	op.Call = t.now()
	reply, err := conn.Do("CONFIG", "SET", tunedSettings[0], text, tunedSettings[1], text)
	op.Return = t.now()
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case err != nil || strings.HasPrefix(reply.Str, "UNKNOWN"):
		op.Outcome = check.Unknown
		t.report.Unknown++
	case reply.IsError():
		op.Outcome = check.Refused
		t.report.Refused++
	default:
		t.report.Acked++
	}
	t.ops[shard] = append(t.ops[shard], op)
}

// Final implements workload.Workload.
func (t *tuner) Final(ctx context.Context) error {
	for shard := range t.shards.Count() {
		for _, n := range t.shards.NodesOf(shard) {
			for !t.readOnce(n, shard) {
				if !tick.Sleep(ctx, tunerPeriod) {
					return fmt.Errorf("%s is not up to date: %w", n.ID, ctx.Err())
				}
			}
		}
	}
	return nil
}

func (t *tuner) readOnce(n *fault.Node, shard int) (recorded bool) {
	conn, err := n.Connect()
	if err != nil {
		return false
	}
	defer conn.Close()
	_, recorded = t.read(conn, n, shard, tunerClients)
	return recorded
}

// Check implements workload.Workload.
func (t *tuner) Check() workload.Report {
	report := t.report
	report.Workload = t.Name()
	report.Operations = report.Reads + report.Acked + report.Refused + report.Unknown
	for shard, ops := range t.ops {
		verdict := check.Register(fmt.Sprint("of the settings in shard ", shard), ops, tunerCheckTimeout)
		report.Violations = slices.Concat(report.Violations, verdict.Violations)
		if verdict.Undecided {
			report.Undecided++
		}
	}
	return report
}
