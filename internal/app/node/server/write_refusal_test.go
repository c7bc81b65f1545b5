package server

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestLacksMemory(t *testing.T) {
	m := fsm.New()
	apply := func(kind fsm.EntryKind, body []byte) {
		header := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kind, Time: 1})
		testenv.Must(t, m.Apply(m.Index()+1, append(header, body...), nil))
	}
	applyJSON := func(kind fsm.EntryKind, v any) {
		body, err := json.Marshal(v)
		testenv.Must(t, err)
		apply(kind, body)
	}
	applyJSON(fsm.EntryInit, fsm.Genesis{ClusterID: "test", Databases: 1, Level: fsm.LevelNewest})
	apply(fsm.EntryCalls, command.AppendCall(nil, 0, [][]byte{[]byte("SET"), []byte("k"), make([]byte, 1<<20)}))
	used := m.Memory()
	for _, c := range []struct {
		policy                string
		maxmemory, data, peak int64
		want                  string
	}{
		{"noeviction", 0, 0, 0, ""},
		{"noeviction", used, 2 * used, 3 * used, ""},
		{"allkeys-lru", used - 1, 0, 0, ""},
		{"volatile-lru", used - 1, 0, 0, "raise maxmemory"},
		{"noeviction", used - 1, 2 * used, 3 * used, "raise maxmemory"},
		{"noeviction", 2 * used, used - 1, 2 * used, "memory budget is"},
		{"allkeys-lru", 0, used - 1, 2 * used, "memory budget is"},
		{"allkeys-lru", 2 * used, 2 * used, used + 100, "fragmented"},
	} {
		policy, _ := fsm.PolicyByName(c.policy)
		m.SetEviction(fsm.Eviction{Limit: c.maxmemory, Policy: policy})
		applyJSON(fsm.EntryBudget, fsm.Budget{Data: c.data, Peak: c.peak})
		if got := lacksMemory(m, c.maxmemory); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
	m.SetEviction(fsm.Eviction{})
	applyJSON(fsm.EntryBudget, fsm.Budget{MachineData: used - 1})
	testenv.Contains(t, lacksMemory(m, 0), "memory budget is")
}
