package resp

import (
	"bytes"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
)

// unservedConn is a connection over a backend that no goroutine serves.
func unservedConn(t testing.TB, b Backend) *conn {
	t.Helper()
	here, there := net.Pipe()
	t.Cleanup(func() { _ = errors.Join(here.Close(), there.Close()) })
	return newConn(NewServer(Options{Config: config.New(), Backend: b, Table: roleTable, EntryBytesMax: 1 << 20}), here)
}

// process runs a command on a connection that no goroutine serves, and returns the encoded reply.
func process(c *conn, line string) string {
	c.w.Reset()
	c.processCommand(bytes.Fields([]byte(line)))
	c.flush()
	return strings.TrimSpace(string(c.w.Bytes()))
}

// expiringBackend is a leader on which a key expires between any two clock readings.
type expiringBackend struct {
	*fakeRoles
	clock, moved int64
}

func (r *expiringBackend) Time() time.Time    { r.clock += 10; return time.UnixMilli(r.clock) }
func (r *expiringBackend) AdvanceTime() error { r.moved = r.clock; return nil }

// A read advances log time only once, even if more keys expire meanwhile.
func TestReadWhileKeysExpire(t *testing.T) {
	b := &expiringBackend{fakeRoles: fakeLeader()}
	c := unservedConn(t, b)
	looks := 0
	err := c.viewWithRetry(true, func(o command.ReadOptions) bool {
		looks++
		c.w.Int(int64(looks))
		return o.Clock <= b.moved || looks == 100
	})
	if err != nil || looks != 2 || string(c.w.Bytes()) != ":2\r\n" {
		t.Errorf("%d looks, %q, %v", looks, c.w.Bytes(), err)
	}
}

// failingBackend is a leader that fails while it applies an entry.
type failingBackend struct{ *fakeRoles }

func (h failingBackend) Propose(ps ...*command.Proposal) {
	p := ps[0]
	p.Reply.Array(2)
	p.Reply.Simple("OK")
	p.Reply.EndCall()
	p.Finish(command.Unknown, 0, command.ErrFailed)
}

// After an unknown outcome each write gets exactly one error, and partial replies are dropped.
func TestUnknownAfterHalfAReply(t *testing.T) {
	const unknown = "-UNKNOWN the write may or may not have been applied: this node has failed and is stopping\r\n"
	c := unservedConn(t, failingBackend{fakeLeader()})
	set := [][]byte{[]byte("SET"), []byte("k"), []byte("v")}
	for range 2 {
		c.processCommand(set)
	}
	c.flush()
	if got := string(c.w.Bytes()); got != unknown+unknown {
		t.Errorf("two writes: %q", got)
	}
	c.w.Reset()
	for _, args := range [][][]byte{{[]byte("MULTI")}, set, {[]byte("EXEC")}} {
		c.processCommand(args)
	}
	c.flush()
	if got := string(c.w.Bytes()); got != "+OK\r\n+QUEUED\r\n"+unknown {
		t.Errorf("a transaction: %q", got)
	}
}

// A command that some nodes cannot execute yet never reaches the log.
func TestCommandOfALaterLevel(t *testing.T) {
	c := unservedConn(t, fakeLeader())
	spec := &command.Spec{Name: "later", Arity: 1, Flags: command.Write, Level: 1}
	if text := c.checkCommand(spec, [][]byte{[]byte("LATER")}); text != "ERR LATER works once every node of the cluster is upgraded" {
		t.Error(text)
	}
	spec.Level = 0
	if text := c.checkCommand(spec, [][]byte{[]byte("LATER")}); text != "" {
		t.Error(text)
	}
}

// After a write or ROLE on the leader, a client's reads stay linearizable once the node has lost leadership.
func TestLeaderClientsKeepLinearizableReads(t *testing.T) {
	for name, ask := range map[string]string{
		"write": "SET k v", "role": "ROLE", "nothing yet": "",
	} {
		f := fakeFollower()
		c := unservedConn(t, f)
		if err := c.srv.cfg.Set([][2]string{{"follower-read-consistency", "local"}}, true); err != nil {
			t.Fatal(err)
		}
		f.set(func(f *fakeRoles) { f.leading = true })
		if ask != "" {
			process(c, ask)
		}
		f.set(func(f *fakeRoles) { f.leading = false })
		mode, _ := c.srv.reads.Mode(&c.Session)
		if want := ask != ""; (mode == reads.Follower) != want {
			t.Errorf("after %s: %v", name, mode)
		}
	}
}

// A witness is listed as a Sentinel, but never as a node that serves data.
func TestWitnessIsNoReplica(t *testing.T) {
	f := fakeLeader()
	f.replicas = append(f.replicas, Replica{ID: "w1", RespAddr: "127.0.0.1:4", Voter: true, Witness: true, Online: true, Applied: 100})
	c := unservedConn(t, f)
	top := c.srv.roles.Topology()
	if all, up := top.Voters(); len(top.Nodes) != 4 || all != 3 || up != 3 {
		t.Errorf("%d nodes, %d of %d voters", len(top.Nodes), up, all)
	}
	if len(top.Replicas()) != 2 || len(top.Serving()) != 3 || len(c.srv.roles.Role().Replicas) != 2 {
		t.Errorf("%d replicas, %d nodes with clients, %d in ROLE", len(top.Replicas()), len(top.Serving()), len(c.srv.roles.Role().Replicas))
	}
	if got := process(c, "SENTINEL INFO-CACHE mymaster"); !strings.HasPrefix(got, "*2\r\n$8\r\nmymaster\r\n*3\r\n") {
		t.Errorf("INFO-CACHE must announce the three nodes that it lists: %.40q", got)
	}
	c.srv.roles.Witness = true
	refused := func(spec *command.Spec) bool {
		args := make([][]byte, max(spec.Arity, -spec.Arity))
		return strings.HasPrefix(c.checkCommand(spec, args), "CLUSTERDOWN this node is a witness")
	}
	for name, served := range map[string]bool{"get": false, "subscribe": false, "cluster|slots": false, "role": false, "info": true, "ping": true, "redoubt|status": true} {
		if spec := roleTable.Get(name); spec != nil && refused(spec) == served {
			t.Errorf("%s: served %v", name, !served)
		}
	}
	if !refused(&command.Spec{Name: "get", Arity: 2, Impl: true}) {
		t.Error("a witness serves data")
	}
}
