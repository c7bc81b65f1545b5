package callstats

import (
	"net"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func TestEachLogHasItsThreshold(t *testing.T) {
	cfg, table := config.New(), command.NewTable()
	testenv.Must(t, cfg.Set([][2]string{
		{"slowlog-log-slower-than", "1000"}, {"commandlog-request-larger-than", "100"},
		{"commandlog-reply-larger-than", "100"},
	}, true))
	get, exec := &command.Spec{Name: "get"}, &command.Spec{Name: "exec", Flags: command.SkipSlowlog}
	table.Add(get)
	table.Add(exec)
	counters := stats.NewCounters(func() stats.KeyCounters { return stats.KeyCounters{} }, cfg.Live("latency-tracking"))
	r, s := NewRecorder(counters, cfg, time.Now), &session.Session{Addr: &net.TCPAddr{Port: 7}}
	s.Shared.Name = "app"
	small, large := [][]byte{[]byte("get")}, [][]byte{[]byte("get"), make([]byte, 100)}
	r.Record(s, get, small, time.Hour, wire.CallResult{Bytes: 99, Execution: time.Millisecond - 1})
	r.Record(s, exec, large, time.Second, wire.CallResult{Bytes: 100, Execution: time.Second})
	r.Record(s, get, small, time.Hour, wire.CallResult{Execution: time.Millisecond})
	r.Record(s, get, large, 0, wire.CallResult{})
	r.Record(s, get, small, 0, wire.CallResult{Bytes: 100})
	values := map[string]int64{"slow": 1000, "large-request": wire.RequestBytes(large), "large-reply": 100}
	for name, want := range values {
		got := r.Log([]byte(name)).Get(-1)
		if len(got) != 1 || got[0].Value != want || got[0].Client != ":7" || got[0].Name != "app" {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
