package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// locksmith is the workload of a secured cluster's password. One client changes the password of the default user at
// random nodes, and edits what restarting nodes find in their configuration. Intruders connect with a password that an
// acknowledged change has replaced, or with none. A node that lags may let them in, but must serve them nothing.
type locksmith struct {
	shards     *fault.Shards
	seed       uint64
	standalone bool // any client may use the standalone ports

	mu sync.Mutex
	// acked has the passwords that were surely in effect, in order, so all but its last are
	// replaced. A change whose outcome is unknown, and an edit, may take effect at any later time.
	acked  []string
	made   int // counts all passwords
	report workload.Report
}

const (
	locksmithPeriod = time.Second
	intruders       = 4
	intruderPeriod  = 100 * time.Millisecond
	// intruderStay is how long an intruder who has got in goes on trying.
	intruderStay = 10 * time.Second
	// locksmithTimeout is longer than a node takes to answer a change of the users.
	locksmithTimeout = 20 * time.Second
)

func newLocksmith(shards *fault.Shards, o options) *locksmith {
	first := []string{"", fault.FirstPassword}
	return &locksmith{shards: shards, seed: o.seed, standalone: o.standalone() && !o.sharded(), acked: first}
}

// Name implements workload.Workload.
func (l *locksmith) Name() string { return "passwords" }

// Run implements workload.Workload.
func (l *locksmith) Run(ctx context.Context) {
	var clients sync.WaitGroup
	defer clients.Wait()
	for client := range intruders {
		r := rand.New(rand.NewPCG(l.seed, uint64(100+client)))
		clients.Go(func() {
			for tick.Sleep(ctx, intruderPeriod) {
				l.intrude(ctx, r)
			}
		})
	}
	for r := rand.New(rand.NewPCG(l.seed, 99)); tick.Sleep(ctx, time.Duration(r.Int64N(int64(2*locksmithPeriod)))); {
		switch n := l.anyNode(r); r.IntN(8) {
		case 0:
			l.shards.ConfigurePassword(l.newPassword())
		case 1:
			l.shards.ConfigurePassword(l.anyReplaced(r))
		default:
			if n != nil {
				l.change(n, r.IntN(2) == 0)
			}
		}
	}
}

func (l *locksmith) anyNode(r *rand.Rand) *fault.Node {
	return l.shards.AnyNodeOf(r.IntN(l.shards.Count()), r)
}

func (l *locksmith) newPassword() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.made++
	return fmt.Sprint("password-", l.made)
}

// anyReplaced prefers the passwords that were replaced last, which a node that lags is likeliest to accept.
func (l *locksmith) anyReplaced(r *rand.Rand) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	replaced := l.acked[:len(l.acked)-1]
	if r.IntN(2) == 0 {
		replaced = replaced[max(0, len(replaced)-3):]
	}
	return replaced[r.IntN(len(replaced))]
}

// change returns the new password if the change was acknowledged, and otherwise "".
func (l *locksmith) change(n *fault.Node, byACL bool) string {
	conn, err := n.Connect()
	if err != nil {
		return ""
	}
	defer conn.Close()
	if view, err := viewAt(conn); err != nil || view.State == nil { // CONFIG SET would change an empty node alone.
		return ""
	}
	password := l.newPassword()
	args := []string{"CONFIG", "SET", "requirepass", password}
	if byACL {
		args = []string{"ACL", "SETUSER", "default", "resetpass", ">" + password}
	}
	conn.Timeout = locksmithTimeout
	reply, err := conn.Do(args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err != nil || strings.HasPrefix(reply.Str, "UNKNOWN"):
		l.report.Unknown++
	case reply.IsError():
		l.report.Refused++
	default:
		l.report.Acked++
		l.acked = append(l.acked, password)
		return password
	}
	return ""
}

var errLockedOut = errors.New("the login is refused")

// logIn returns a connection of the default user. With "" it sends no AUTH.
func (l *locksmith) logIn(ctx context.Context, addr, password string) (*respclient.Conn, error) {
	dialing, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	nc, err := l.shards.Dial(dialing, addr)
	if err != nil {
		return nil, err
	}
	conn := respclient.NewConn(nc)
	conn.Timeout = intruderStay
	args := []string{"AUTH", password}
	if password == "" {
		args = []string{"PING"}
	}
	reply, err := conn.Do(args...)
	if err == nil && isLockedOut(reply) {
		err = errLockedOut
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func isLockedOut(reply respclient.Value) bool {
	return strings.HasPrefix(reply.Str, "NOAUTH") || strings.HasPrefix(reply.Str, "WRONGPASS")
}

// intrusions would succeed at a node of any shard, if the client had the password.
var intrusions = [][]string{{"RANDOMKEY"}, {"DEL", "intruder"}, {"PUBLISH", "intruder", ""}, {"ACL", "SETUSER", "intruder"}}

func (l *locksmith) intrude(ctx context.Context, r *rand.Rand) {
	n, password, args := l.anyNode(r), l.anyReplaced(r), intrusions[r.IntN(len(intrusions))]
	if n == nil {
		return
	}
	addr := n.RespAddr
	if l.standalone && r.IntN(2) == 0 {
		addr = l.shards.StandaloneAddr(addr)
	}
	conn, err := l.logIn(ctx, addr, password)
	l.mu.Lock()
	l.report.Reads++
	l.mu.Unlock()
	if err != nil {
		return
	}
	defer conn.Close()
	for end := time.Now().Add(intruderStay); time.Now().Before(end); {
		reply, err := conn.Do(args...)
		if err == nil && !reply.IsError() {
			l.violatef("%s serves %s at %s to a new connection with the replaced password %q", n.ID, args[0], addr, password)
		}
		if err != nil || !reply.IsError() || isLockedOut(reply) || !tick.Sleep(ctx, intruderPeriod) {
			return
		}
	}
}

func (l *locksmith) violatef(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.report.Violations) < violationsMax {
		l.report.Violations = append(l.report.Violations, time.Now().Format(time.TimeOnly+".000 ")+fmt.Sprintf(format, args...))
	}
}

// Final implements workload.Workload. After a last change, all nodes must have the same users, and only that password.
func (l *locksmith) Final(ctx context.Context) error {
	var nodes []*fault.Node
	for shard := range l.shards.Count() {
		nodes = append(nodes, l.shards.NodesOf(shard)...)
	}
	last := ""
	for {
		err := errors.New("no change of the password is acknowledged")
		if last == "" {
			last = l.change(nodes[0], false)
		}
		if last != "" {
			err = l.compare(ctx, nodes, last)
		}
		if err == nil || !tick.Sleep(ctx, locksmithPeriod) {
			return err
		}
	}
}

func (l *locksmith) compare(ctx context.Context, nodes []*fault.Node, last string) error {
	var want []string
	for _, n := range nodes {
		users, err := n.Do("ACL", "LIST")
		if want == nil {
			want = users.Strings()
		}
		if err != nil || !slices.Equal(users.Strings(), want) {
			return errors.Join(fmt.Errorf("%s has the users %q, and %s has %q", nodes[0].ID, want, n.ID, users.Strings()), err)
		}
		// Each wrong password is delayed by up to a second, so these are only the ones that a node may still have.
		for _, password := range slices.Compact([]string{last, "", l.shards.ConfiguredPassword(), l.acked[len(l.acked)-2]}) {
			conn, err := l.logIn(ctx, n.RespAddr, password)
			if err == nil {
				_ = conn.Close()
			}
			if password == last && err != nil || password != last && !errors.Is(err, errLockedOut) {
				return errors.Join(fmt.Errorf("the password is %q, but %s takes %q: %t", last, n.ID, password, err == nil), err)
			}
		}
	}
	return nil
}

// Check implements workload.Workload.
func (l *locksmith) Check() workload.Report {
	report := l.report
	report.Workload = l.Name()
	report.Operations = report.Reads + report.Acked + report.Refused + report.Unknown
	return report
}
