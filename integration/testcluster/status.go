package testcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// statusTimeout limits a polled command. It is short because the caller retries.
const statusTimeout = 3 * time.Second

// commandTimeout limits a command that is sent only once, and therefore has to outlast a stall of the machine.
const commandTimeout = 30 * time.Second

// Status holds the fields of REDOUBT STATUS that tests use.
type Status struct {
	NodeID    string   `json:"node_id"`
	ClusterID string   `json:"cluster_id"`
	LeaderID  string   `json:"leader_id"`
	Term      uint64   `json:"term"`
	Level     uint32   `json:"level"`
	Quorum    int      `json:"quorum"`
	Members   []Member `json:"members"`
	CanLose   int      `json:"can_lose"`
}

// Member is one node in a Status.
type Member struct {
	ID       string   `json:"id"`
	RaftAddr string   `json:"raft_addr"`
	RespAddr string   `json:"resp_addr"`
	Voter    bool     `json:"voter"`
	Drained  bool     `json:"drained"`
	Standby  bool     `json:"standby"`
	State    string   `json:"state"`
	Applied  uint64   `json:"applied_index"`
	OldCopy  string   `json:"old_copy"`
	Parked   any      `json:"parked"`
	Stuck    any      `json:"stuck"`
	Problems []string `json:"problems"`
}

// Member returns the member with the given ID.
func (s *Status) Member(id string) (Member, bool) {
	for _, m := range s.Members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// settled reports whether there is a leader, every member is reachable, and the number of voters is as given.
func (s *Status) settled(voters int) bool {
	led, votes := false, 0
	for _, m := range s.Members {
		if m.State != "leader" && m.State != "follower" {
			return false
		}
		led = led || m.State == "leader" && m.ID == s.LeaderID
		if m.Voter {
			votes++
		}
	}
	return led && votes == voters
}

// Dial connects to the node and authenticates. The connection is closed when the test ends. Its timeout is
// AwaitTimeout, because some tests send hundreds of megabytes in one command.
func (n *Node) Dial() *respclient.Conn {
	n.c.t.Helper()
	conn, err := n.dial()
	if err != nil {
		n.c.t.Fatalf("%s: %v", n.ID, err)
	}
	conn.Timeout = AwaitTimeout
	n.c.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (n *Node) dial() (*respclient.Conn, error) { return dialAs(n.RespAddr, n.c.o.Password) }

func dialAs(addr, password string) (*respclient.Conn, error) {
	conn, err := respclient.Dial(addr)
	if err != nil || password == "" {
		return conn, err
	}
	if _, err := respclient.Check(conn.Do("AUTH", password)); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// Try sends a command on a new connection. It returns an error reply as an error.
func (n *Node) Try(args ...string) (respclient.Value, error) {
	return try(n.RespAddr, n.c.o.Password, commandTimeout, args)
}

// Ask sends a command to any server on a new connection, with a short timeout. It returns an error reply as an error.
func Ask(addr string, args ...string) (respclient.Value, error) {
	return try(addr, "", statusTimeout, args)
}

func try(addr, password string, timeout time.Duration, args []string) (respclient.Value, error) {
	conn, err := dialAs(addr, password)
	if err != nil {
		return respclient.Value{}, err
	}
	defer conn.Close()
	conn.Timeout = timeout
	return respclient.Check(conn.Do(args...))
}

// query sends a command that only reads the node's state. These are polled many times a second, so the node caches one
// connection for them. A concurrent caller dials its own.
func (n *Node) query(timeout time.Duration, args ...string) (respclient.Value, error) {
	for {
		conn := n.statusConn.Swap(nil)
		kept := conn != nil
		if !kept {
			var err error
			if conn, err = n.dial(); err != nil {
				return respclient.Value{}, err
			}
		}
		conn.Timeout = timeout
		v, err := conn.Do(args...)
		if err != nil {
			_ = conn.Close()
			if kept && !errors.Is(err, os.ErrDeadlineExceeded) {
				continue // the node closed the cached connection when it restarted or lost leadership
			}
			return v, err
		}
		if other := n.statusConn.Swap(conn); other != nil {
			_ = other.Close()
		}
		return respclient.Check(v, nil)
	}
}

func (n *Node) closeStatusConn() {
	if conn := n.statusConn.Swap(nil); conn != nil {
		_ = conn.Close()
	}
}

// doTries outlasts a former leader, which closes its clients a few times while it forwards their writes.
const doTries = 10

// Do sends a command on a new connection, and fails the test on any error. A node that has just handed the leadership
// over may close a client whose first command it has not read yet. The command is then sent again.
func (n *Node) Do(args ...string) respclient.Value {
	n.c.t.Helper()
	for attempt := 1; ; attempt++ {
		v, err := n.Try(args...)
		if err == nil {
			return v
		}
		closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
		if !closed || attempt == doTries || !n.hasJustHandedOver() {
			n.c.t.Fatalf("%s: %q: %v", n.ID, args, err)
		}
	}
}

// drainTimeMax is how long a former leader may go on closing its clients, with room for a busy machine.
const drainTimeMax = 8 * time.Second

var steppedDown = regexp.MustCompile(`time=(\S+) .*msg="no longer the leader"`)

func (n *Node) hasJustHandedOver() bool {
	all := steppedDown.FindAllStringSubmatch(n.Log(), -1)
	if len(all) == 0 || n.State() == "leader" {
		return false
	}
	at, err := time.Parse(time.RFC3339, all[len(all)-1][1])
	return err == nil && time.Since(at) < drainTimeMax
}

// Promote makes the node the leader with REPLICAOF NO ONE.
func (n *Node) Promote() {
	n.c.t.Helper()
	n.Do("REPLICAOF", "NO", "ONE")
}

// AwaitUp waits until the node answers PING.
func (n *Node) AwaitUp() {
	n.c.t.Helper()
	n.c.Await(n.ID+" answers", func() bool {
		if !n.Running() {
			n.c.t.Fatalf("%s has ended with exit status %d:\n%s", n.ID, n.cmd.ProcessState.ExitCode(), n.logTail())
		}
		_, err := n.query(statusTimeout, "PING")
		return err == nil
	})
}

// Status asks the node for the state of the cluster.
func (n *Node) Status() (*Status, error) {
	v, err := n.query(statusTimeout, "REDOUBT", "STATUS")
	if err != nil {
		return nil, err
	}
	return ParseStatus(v.Str)
}

// ParseStatus parses the reply to REDOUBT STATUS.
func ParseStatus(text string) (*Status, error) {
	st := new(Status)
	if err := json.Unmarshal([]byte(text), st); err != nil {
		return nil, fmt.Errorf("status: %w", err)
	}
	return st, nil
}

// State returns the node's raft_state, such as "leader" or "removed", or "" if the node does not answer.
func (n *Node) State() string { return n.Info("raft", "raft_state") }

// Info returns a field of INFO, or "" if the field is missing or the node does not answer.
func (n *Node) Info(section, field string) string { return n.Fields(section)[field] }

// Fields returns the fields of an INFO section, or nil if the node does not answer.
func (n *Node) Fields(section string) map[string]string {
	v, err := n.query(statusTimeout, "INFO", section)
	if err != nil {
		return nil
	}
	return respclient.ParseInfo(v.Str)
}

// InfoInt returns a numeric field of INFO, or 0 if it is missing.
func (n *Node) InfoInt(section, field string) uint64 {
	i, err := strconv.ParseUint(n.Info(section, field), 10, 64)
	if err != nil {
		return 0
	}
	return i
}

// digest is the reply to REDOUBT DIGEST.
type digest struct {
	index int64
	sum   string
}

// digest waits long for its reply. The node completes a hash that was given up, so asking again only slows it down.
func (n *Node) digest() (digest, error) {
	v, err := n.query(AwaitTimeout, "REDOUBT", "DIGEST")
	if err != nil {
		return digest{}, err
	}
	if len(v.Elems) != 2 {
		return digest{}, fmt.Errorf("REDOUBT DIGEST: %+v", v)
	}
	return digest{v.Elems[0].Int, v.Elems[1].Str}, nil
}

// ErrDiverged is the error that CheckDigests reports when nodes have different states at the same index.
var ErrDiverged = errors.New("states differ")

// CheckDigests waits until all members that are up have reached the same log index, checks that their digests are
// equal, and returns the digest. The cluster must be idle.
func (c *Cluster) CheckDigests() string {
	c.t.Helper()
	var first digest
	c.Await("all nodes are at one index", func() bool {
		first = digest{}
		for _, n := range c.Up() {
			if n.State() == "removed" {
				continue
			}
			switch d, err := n.digest(); {
			case err != nil:
				return false
			case first.sum == "":
				first = d
			case d.index != first.index:
				return false
			case d.sum != first.sum:
				c.t.Fatal(fmt.Errorf("%w at index %d: %s has %s, others %s", ErrDiverged, d.index, n.ID, d.sum, first.sum))
			}
		}
		return true
	})
	return first.sum
}

// AwaitCaughtUp waits until the node has applied what the leader had applied when this was called, and returns how long
// that took.
func (n *Node) AwaitCaughtUp() time.Duration {
	n.c.t.Helper()
	want := n.c.Leader().InfoInt("raft", "raft_applied_index")
	return n.c.AwaitWithin(AwaitTimeout, n.ID+" has caught up", func() bool {
		return n.InfoInt("raft", "raft_applied_index") >= want
	})
}
