//go:build kubernetes && linux

package kubernetes

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const clientTimeout = 3 * time.Second

// dial connects as an application does, with the password that the Secret has at this moment.
func (r *release) dial(ctx context.Context, addr string) (net.Conn, error) {
	secret, err := readSecret(r.namespace, r.secret)
	if err != nil {
		return nil, err
	}
	return r.dialWith(ctx, addr, secret["password"])
}

func (r *release) dialWith(ctx context.Context, addr, password string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	nc, err := services.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	if trust := r.trust.Load(); trust != nil {
		trust = trust.Clone()
		trust.ServerName, _, _ = net.SplitHostPort(addr)
		nc = tls.Client(nc, trust)
	}
	c := respclient.NewConn(nc)
	c.Timeout = clientTimeout
	if _, err := respclient.Check(c.Do("AUTH", r.user, password)); err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	return nc, nil
}

// command sends one command on a new connection.
func (r *release) command(addr string, words ...string) (respclient.Value, error) {
	c := client{release: r, seed: addr}
	defer c.close()
	return c.do(words...)
}

// client knows one address. It follows MOVED only if it is a cluster client.
type client struct {
	*release
	seed    string
	cluster bool
	conns   map[string]*respclient.Conn
	last    string // the address that has answered last
}

func (c *client) close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
	c.conns = nil
}

func (c *client) do(words ...string) (v respclient.Value, err error) {
	c.last = c.seed
	for range 4 {
		v, err = c.doAt(c.last, words)
		if !c.cluster || !strings.HasPrefix(v.Str, "MOVED ") {
			break
		}
		c.last = strings.Fields(v.Str)[2]
	}
	if err != nil {
		c.close()
	}
	return v, err
}

func (c *client) doAt(addr string, words []string) (respclient.Value, error) {
	if c.conns == nil {
		c.conns = map[string]*respclient.Conn{}
	}
	if c.conns[addr] == nil {
		nc, err := c.dial(context.Background(), addr)
		if err != nil {
			return respclient.Value{}, err
		}
		c.conns[addr] = respclient.NewConn(nc)
		c.conns[addr].Timeout = clientTimeout
	}
	return respclient.Check(c.conns[addr].Do(words...))
}

// load writes through the Service while a test runs. A ledger of keys in all slots shows any write that is lost, and
// transactions of the chaos tests show whether the pods behind the Service behave as one server.
type load struct {
	*release
	cluster bool
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	txns    workload.Workload // nil until startTransactions

	mu       sync.Mutex
	acked    []string
	atMaster int // writes of the client that looks at the role, or -1 if there is none
	failed   int
	longest  time.Duration // between two acknowledgements
}

// startLoad starts the clients, which are plain ones unless cluster is set.
func (r *release) startLoad(cluster bool) *load {
	l := r.startLedger(cluster)
	l.startTransactions()
	if !cluster {
		l.startRoleClient()
	}
	return l
}

func (r *release) startLedger(cluster bool) *load {
	r.Helper()
	l := &load{release: r, cluster: cluster, atMaster: -1}
	l.ctx, l.stop = context.WithCancel(r.Context())
	r.Cleanup(l.running.Wait)
	l.running.Go(l.writeLedger)
	l.awaitWrites(20)
	return l
}

func (l *load) newClient() *client {
	return &client{release: l.release, seed: l.serviceAddr(), cluster: l.cluster}
}

func (l *load) writeLedger() {
	c, last := l.newClient(), time.Now()
	defer c.close()
	for i := 0; tick.Sleep(l.ctx, 50*time.Millisecond); i++ {
		key := "ledger:" + strconv.Itoa(i)
		_, err := c.do("SET", key, key)
		l.mu.Lock()
		if err != nil {
			l.failed++
		} else {
			l.acked, l.longest, last = append(l.acked, key), max(l.longest, time.Since(last)), time.Now()
		}
		l.mu.Unlock()
	}
}

// startRoleClient adds a client like Valkey GLIDE, which uses a connection only if INFO calls the server a master. It
// connects anew each time, and so meets every pod.
func (l *load) startRoleClient() {
	l.atMaster = 0
	l.running.Go(func() {
		for i := 0; tick.Sleep(l.ctx, 250*time.Millisecond); i++ {
			key := "role:" + strconv.Itoa(i)
			if l.writeAtMaster(key) {
				l.mu.Lock()
				l.acked = append(l.acked, key)
				l.atMaster++
				l.mu.Unlock()
			}
		}
	})
}

func (l *load) writeAtMaster(key string) (acknowledged bool) {
	c := client{release: l.release, seed: l.standaloneAddr()}
	defer c.close()
	info, err := c.do("INFO", "replication")
	if err != nil {
		return false
	}
	if role := respclient.ParseInfo(info.Str)["role"]; role != "master" {
		l.Errorf("a pod behind the standalone port has the role %q", role)
	}
	if _, err := c.do("SET", key, key); err != nil {
		return false
	}
	if v, _ := c.do("WAIT", "0", "1000"); strings.HasPrefix(v.Str, "ERR") {
		l.Errorf("WAIT at the standalone port: %s", v.Str)
	}
	return true
}

func (l *load) startTransactions() {
	o := workload.Options{
		Nodes: func() []string { return []string{l.serviceAddr()} }, Dial: l.dial, AnyNode: true, Clients: 4, Rate: 20,
	}
	if l.cluster {
		o.Owners = l.owner
	}
	var err error
	l.txns, err = workload.New("append", o)
	l.must(err)
	l.running.Go(func() { l.txns.Run(l.ctx) })
}

func (l *load) owner(key string) []string {
	c := l.newClient()
	defer c.close()
	l.must(retry(func() error { _, err := c.do("GET", key); return err }))
	return []string{c.last}
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// awaitWrites waits until n more writes are acknowledged. Twenty take at least a second.
func (l *load) awaitWrites(n int) {
	l.Helper()
	want := l.count() + n
	l.await(fmt.Sprintf("%d writes are acknowledged", n), func() error {
		return expect(l.count() >= want, "%d are missing", want-l.count())
	})
}

// finish stops the clients and checks that nothing was lost, and that helm test passes.
func (l *load) finish() {
	l.Helper()
	l.awaitWrites(20)
	l.stop()
	l.running.Wait()
	l.checkLedger()
	if l.atMaster == 0 {
		l.Error("the client that looks at the role has written nothing")
	}
	ctx, cancel := context.WithTimeout(l.Context(), awaitLimit)
	defer cancel()
	l.must(l.txns.Final(ctx))
	report := l.txns.Check()
	if len(report.Violations) > 0 || report.Undecided > 0 || report.Acked == 0 {
		l.Errorf("%d transactions, %d histories undecided, violations: %v",
			report.Acked, report.Undecided, report.Violations)
	}
	l.Logf("ledger: %d writes acknowledged, %d failed, longest pause %s; %d transactions", len(l.acked), l.failed,
		l.longest.Round(100*time.Millisecond), report.Acked)
	l.helm("test db")
}

// checkLedger reads every acknowledged key. The clients must have stopped.
func (l *load) checkLedger() {
	l.Helper()
	c := l.newClient()
	defer c.close()
	for _, key := range l.acked {
		var v respclient.Value
		l.must(retry(func() (err error) { v, err = c.do("GET", key); return err }))
		if v.Str != key {
			l.Fatalf("the acknowledged write of %s is lost", key)
		}
	}
}
