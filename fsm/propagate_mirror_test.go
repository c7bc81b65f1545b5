package fsm

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A machine that executes only the replication stream must hold the same data after every entry. The stream may use
// only the commands of Redis 7.0 and of modules; integration/compat also feeds it to a real Redis.
//
//test:check
func TestPropagateRandomPrograms(t *testing.T) {
	all := newVocabulary(t)
	programs := append(scriptPrograms(all), randomProgram(1000))
	for group := range strings.FieldsSeq("string generic list hash set sorted-set stream scripting geo json bloom " +
		"cuckoo cms topk tdigest timeseries") {
		programs = append(programs, groupProgram(all, group, 0))
	}
	for _, p := range programs {
		fl := runProgram(t, all, p)
		m := newMirror(t)
		source := newMachine()
		source.OnPropagate(m.execute)
		source.SetReplicaModules(func() bool { return true })
		for i, data := range fl.log {
			m.now = max(m.now, fl.timeOf(i)) // Log time never goes back, and not every entry reaches the mirror.
			m.acked = m.acked || bytes.Contains(data, []byte("ACKED")) && (bytes.Contains(data, []byte("MAXLEN")) || bytes.Contains(data, []byte("MINID")))
			testenv.Must(t, source.Apply(uint64(i+1), bytes.Clone(data), nil))
			if what := source.TakePanic(); what != "" {
				fl.fatal("entry %d: %s", i+1, what)
			}
			if what := m.differs(source); what != "" {
				fl.fatal("entry %d: %s\neffects: %.3000q", i+1, what, m.commands)
			}
		}
	}
}

func (fl *fleet) timeOf(i int) int64 {
	h, _, err := DecodeEntry(fl.log[i])
	testenv.Must(fl.t, err)
	return h.Time
}

// mirror plays a Redis replica by applying the stream as an import.
type mirror struct {
	t   testing.TB
	m   *machine
	db  int
	now int64
	// acked is set if a trim with ACKED may have run. It is propagated as XDEL, which raises the highest deleted ID.
	acked    bool
	commands []string // the commands of the last entry
}

func newMirror(t testing.TB) *mirror {
	m := &mirror{t: t, m: newMachine(), now: testTime}
	m.apply(EntryInit, toJSON(t, Genesis{
		ClusterID: "mirror", HashKey0: 5, HashKey1: 6, Databases: max(fuzzDBs, 16), Level: LevelNewest,
	}))
	m.step(&ImportStep{Begin: &ImportSource{Host: "source", Port: 1}}, nil)
	return m
}

func (m *mirror) apply(k EntryKind, body []byte) {
	m.t.Helper()
	applyNext(m.t, m.m, rawEntry(k, m.now, body))
}

func (m *mirror) step(s *ImportStep, units []byte) {
	m.t.Helper()
	body, err := AppendImport(nil, s)
	testenv.Must(m.t, err)
	m.apply(EntryImport, append(body, units...))
}

// execute is a listener of OnPropagate.
func (m *mirror) execute(_ uint64, stream []byte) {
	m.commands = nil
	prop := command.NewProposal(nil)
	var txn []command.Call
	open := false
	for len(stream) > 0 {
		var args [][]byte
		args, stream = nextCommand(m.t, stream)
		m.commands = append(m.commands, string(bytes.Join(args, []byte(" "))))
		switch name := strings.ToLower(string(args[0])); {
		case name == "select":
			m.db, _ = strconv.Atoi(string(args[1]))
		case name == "multi":
			open = true
		case name == "exec":
			prop.AddTxn(nil, txn)
			txn, open = nil, false
		default:
			spec := engine.Table.Lookup(args)
			if spec == nil || spec.Since > "7.0.9" && spec.Module == "" {
				m.t.Errorf("Redis 7.0 does not know %q", args)
				return
			}
			if open {
				txn = append(txn, command.Call{Spec: spec, Args: args, DB: m.db})
			} else {
				prop.AddCall(m.db, args)
			}
		}
	}
	if open {
		m.t.Errorf("a transaction has no end: %q", m.commands)
	}
	im := m.m.Import()
	m.step(&ImportStep{ID: im.ID, Step: im.Step}, prop.Body)
	if im = m.m.Import(); im.Failed > 0 {
		m.t.Errorf("%s: %q", im.Failure, m.commands)
	}
}

// nextCommand reads a command in RESP.
func nextCommand(t testing.TB, b []byte) (args [][]byte, rest []byte) {
	t.Helper()
	number := func(mark byte) int {
		line, after, ok := bytes.Cut(b, []byte("\r\n"))
		if !ok || line[0] != mark {
			t.Fatalf("%.100q is no command", b)
		}
		n, err := strconv.Atoi(string(line[1:]))
		testenv.Must(t, err)
		b = after
		return n
	}
	for range number('*') {
		n := number('$')
		args = append(args, b[:n])
		if string(b[n:n+2]) != "\r\n" {
			t.Fatalf("no end of %.100q", b[:n])
		}
		b = b[n+2:]
	}
	return args, b
}

// differs describes a difference from source, ignoring what Redis 7.0 cannot represent, or returns "".
func (m *mirror) differs(source *machine) string {
	for db := range source.core.DBs {
		want, got := renderKeys(source.core.DBs[db]), renderKeys(m.m.core.DBs[db])
		for key, v := range want {
			if m.acked {
				v, got[key] = maxDeleted.ReplaceAllString(v, ""), maxDeleted.ReplaceAllString(got[key], "")
			}
			if got[key] != v {
				return fmt.Sprintf("database %d, %.100q:\n%.2000q\nin the mirror\n%.2000q", db, key, v, got[key])
			}
			delete(got, key)
		}
		for key, v := range got {
			return fmt.Sprintf("database %d: %.100q is in the mirror alone: %.1000q", db, key, v)
		}
	}
	libs := func(m *machine) (out []string) {
		for _, l := range m.functions.Libs {
			out = append(out, l.Code)
		}
		slices.Sort(out)
		return out
	}
	if a, b := libs(source), libs(m.m); !slices.Equal(a, b) {
		return fmt.Sprintf("libraries %.1000q, in the mirror %.1000q", a, b)
	}
	return ""
}

var maxDeleted = regexp.MustCompile(`, deleted \d+-\d+`)

// renderKeys renders the value and deadline of each key.
func renderKeys(ks *store.Keyspace) map[string]string {
	out := map[string]string{}
	for it := range ks.Each {
		out[it.Key()] = fmt.Sprintf("until %d: %s", it.ExpireAt(), renderValue(it.Value()))
	}
	return out
}

func renderValue(v store.Value) string {
	var parts []string
	switch o := v.Obj.(type) {
	case *store.Hash:
		for f, v := range o.Fields.All() {
			parts = append(parts, fmt.Sprintf("%q: %q", f, v))
		}
		slices.Sort(parts)
	case *store.Set:
		for i := range o.Size() {
			parts = append(parts, strconv.Quote(o.At(i)))
		}
		slices.Sort(parts)
	case *store.Stream:
		return renderStream(o)
	case *store.ZSet:
		for e := range o.Members.Ascend(0) {
			parts = append(parts, fmt.Sprintf("%q: %v", e.Member, e.Score+0)) // a listpack has no -0
		}
	case *store.List:
		for elem := range o.Elements() {
			parts = append(parts, strconv.Quote(elem))
		}
	case store.Collection:
		return string(encodeRDB(o))
	default:
		return v.Text()
	}
	return strings.Join(parts, " ")
}

func renderStream(s *store.Stream) string {
	parts := []string{fmt.Sprintf("last %s, deleted %s, %d added", s.Last, s.MaxDeleted, s.Added)}
	for e := range s.Log.Range(stream.ID{}, stream.Max) {
		line := e.ID.String()
		for f, v := range e.All() {
			line += fmt.Sprintf(" %q=%q", f, v)
		}
		parts = append(parts, line)
	}
	for g := range s.Groups.Scan {
		parts = append(parts, fmt.Sprintf("group %q: last %s, %d read", g.Name, g.LastDelivered, g.EntriesRead))
		for c := range g.Consumers() {
			if c.Name != "" { // on a replica the unnamed consumer owns the released entries
				parts = append(parts, fmt.Sprintf("  %q", c.Name))
			}
		}
		for p := range g.Pending(stream.ID{}) {
			if _, exists := s.Log.Get(p.ID); exists || p.Consumer != "" {
				parts = append(parts, fmt.Sprintf("  %s %q %d %d", p.ID, p.Consumer, p.Delivered, p.Deliveries))
			}
		}
	}
	return strings.Join(parts, "\n")
}
