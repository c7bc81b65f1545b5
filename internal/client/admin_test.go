package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/certreload"
	"github.com/redoubtdb/redoubt/internal/terminal"
	"github.com/redoubtdb/redoubt/internal/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func TestClusterFlags(t *testing.T) {
	for _, tc := range []struct {
		a    Admin
		want string
	}{
		{Admin{Addr: "a:b:c", Output: "table"}, "--addr"},
		{Admin{Addr: "localhost:1", Output: "xml"}, "--output"},
		{Admin{Addr: "localhost:1", Output: "json", Options: Options{User: "u"}}, "--user"},
		{Admin{Addr: "localhost:1", Output: "json", Options: Options{Files: certreload.Paths{CA: "f"}}}, "--tls"},
		{Admin{Addr: "localhost:1", Output: "json", Options: Options{TLS: true, Files: certreload.Paths{Cert: "f"}}}, "--key"},
	} {
		if err := tc.a.Check(); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc.a, err)
		}
	}
	for given, want := range map[string]string{
		"localhost": "localhost:6379", "10.0.0.1": "10.0.0.1:6379", "::1": "[::1]:6379", "[::1]": "[::1]:6379", "[::1]:1": "[::1]:1", "h:1": "h:1",
	} {
		a := Admin{Addr: given, Output: "json"}
		if err := a.Check(); err != nil || a.Addr != want {
			t.Errorf("%s: %s, %v", given, a.Addr, err)
		}
	}
	t.Setenv(RedisPasswordEnv, "redis-cli's")
	fromRedis := Admin{Addr: "localhost:1", Output: "json"}
	if err := fromRedis.Check(); err != nil || fromRedis.Options.Password != "redis-cli's" {
		t.Errorf("%v, %q", err, fromRedis.Options.Password)
	}
	t.Setenv(PasswordEnv, "secret")
	a := Admin{Addr: "localhost:1", Output: "json"}
	if err := a.Check(); err != nil || a.Options.Password != "secret" {
		t.Errorf("%v, %q", err, a.Options.Password)
	}
	a.Options.Password = "given"
	if err := a.Check(); err != nil || a.Options.Password != "given" {
		t.Errorf("%v, %q", err, a.Options.Password)
	}
}

// fakeCluster simulates two nodes with a leader that the test controls.
type fakeCluster struct {
	mu     sync.Mutex
	leader string
	term   uint64
	asked  int
	admin  func(f *fakeCluster) string // called with mu held
	addrs  map[string]string
}

func newFakeCluster(t *testing.T, admin func(*fakeCluster) string) *fakeCluster {
	f := &fakeCluster{leader: "n1", term: 1, admin: admin, addrs: map[string]string{}}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range []string{"n1", "n2"} {
		f.addrs[id] = resptest.Fake(t, func(words []string) string { return f.answer(t, words) })
	}
	return f
}

func (f *fakeCluster) answer(t *testing.T, words []string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if words[1] == "ADMIN" {
		f.asked++
		return f.admin(f)
	}
	st := cluster.ClusterStatus{LeaderID: f.leader, Term: f.term}
	for _, id := range []string{"n1", "n2"} {
		m := cluster.MemberStatus{ID: id, RespAddr: f.addrs[id], State: "follower"}
		if id == f.leader {
			m.State = "leader"
		}
		st.Members = append(st.Members, m)
	}
	b, err := json.Marshal(st)
	if err != nil {
		t.Error(err)
	}
	w := wire.NewWriter()
	w.Bulk(b)
	return string(w.Bytes())
}

func (f *fakeCluster) transfer() (asked int, err error) {
	a := &Admin{Addr: f.addrs["n1"], Output: terminal.OutputTable}
	err = a.Perform(context.Background(), Operation{Name: cluster.OpTransfer, Happened: func(before, now *cluster.ClusterStatus) bool {
		return now.LeaderID != before.LeaderID
	}})
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked, err
}

func TestOperationWhoseAnswerIsLost(t *testing.T) {
	move := func(f *fakeCluster) { f.leader, f.term = "n2", f.term+1 }
	for _, tc := range []struct {
		name  string
		admin func(*fakeCluster) string
		asked int
		fails string
	}{
		{"it happened", func(f *fakeCluster) string { move(f); return "" }, 1, ""},
		{"refused while the leader changed", func(f *fakeCluster) string {
			if f.asked == 1 {
				f.term++
				return "-ERR not the leader\r\n"
			}
			move(f)
			return "+OK\r\n"
		}, 2, ""},
		{"refused for good", func(*fakeCluster) string { return "-ERR remote: refused: no\r\n" }, 1, "transfer-leader: refused: no"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			asked, err := newFakeCluster(t, tc.admin).transfer()
			if asked != tc.asked || (err == nil) != (tc.fails == "") || err != nil && err.Error() != tc.fails {
				t.Errorf("asked %d times, %v", asked, err)
			}
		})
	}
}

// A client that already uses TLS has nothing to probe for, and must not open a connection.
func TestNoProbeWithTLS(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	defer l.Close()
	if err := (Options{TLS: true}).DiagnoseNoReply(t.Context(), l.Addr().String(), io.EOF); err != io.EOF {
		t.Error(err)
	}
	marker, err := net.Dial("tcp", l.Addr().String())
	testenv.Must(t, err)
	defer marker.Close()
	first, err := l.Accept()
	testenv.Must(t, err)
	defer first.Close()
	if first.RemoteAddr().String() != marker.LocalAddr().String() {
		t.Error("a probe connection was opened")
	}
}

func TestRefusalText(t *testing.T) {
	err := error(&Refusal{Text: "ERR remote: refused: node n1 is the last voter "})
	var r *Refusal
	if !errors.As(err, &r) || r.Error() != "refused: node n1 is the last voter" {
		t.Error(r)
	}
}
