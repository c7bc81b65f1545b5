package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

const (
	// helloTimeout is how long to listen for hellos. A hello is the message that each Sentinel publishes every two
	// seconds on a channel of its master. It has the Sentinel's own address, and the address of the master.
	helloTimeout = 5 * time.Second
	// sentinelTimeout is the default limit for a request to a Sentinel. It is short, because the source's writers are
	// paused while the Sentinels are notified.
	sentinelTimeout = 500 * time.Millisecond
	sentinelsMax    = 1000
)

// sentinelPeer is a Sentinel that monitors the source under one master name.
type sentinelPeer struct {
	sentinel.Hello
	announcement sentinel.Hello // the hello that announces the new master
	notified     bool           // the Sentinel has confirmed the new master
}

func (w *sentinelPeer) addr() string { return net.JoinHostPort(w.IP, w.Port) }

func (w *sentinelPeer) resolvesNames() bool { return net.ParseIP(w.MasterHost) == nil }

// findSentinels returns the Sentinels that a cut-over must notify. It fails if they or their clients could not switch
// to the cluster, because a node is out of their reach or would refuse their login.
func (im *importer) findSentinels(ctx context.Context, s *liveSource, master *sourceConn) ([]sentinelPeer, error) {
	seen, err := im.listSentinels(ctx, s, master)
	if err != nil || len(seen) == 0 {
		return nil, err
	}
	return seen, im.checkSentinels(ctx, s, master, seen)
}

// listSentinels returns the Sentinels that monitor the given master. It fails if one of them names another Redis as the
// master, because clients may be writing to that Redis, and the cut-over would not stop them.
//
// With --leave-sentinels the list is empty. Without that flag it is an error if the master does not answer
// PUBSUB NUMSUB, the command by which collectHellos learns how many Sentinels there are.
func (im *importer) listSentinels(ctx context.Context, s *liveSource, master *sourceConn) ([]sentinelPeer, error) {
	if im.opts.LeaveSentinels {
		return nil, nil
	}
	seen, err := collectHellos(ctx, master.Addr, s.opts)
	if errors.Is(err, errUncounted) {
		return nil, fmt.Errorf("%w. %s", err, uncountedCure)
	}
	if err != nil || len(seen) == 0 {
		return nil, err
	}
	for _, w := range seen {
		at := net.JoinHostPort(w.MasterHost, w.MasterPort)
		if at == master.Addr || at == s.addr() {
			continue
		}
		other, err := s.dial(ctx, at)
		if err != nil {
			return nil, fmt.Errorf("the Sentinel %s reports %s as the master %s, which is unreachable: %w", w.addr(), at, w.Name, err)
		}
		same := other.Info["run_id"] == master.Info["run_id"]
		if err := other.Close(); err != nil || !same {
			return nil, errors.Join(err, fmt.Errorf("the Sentinel %s reports %s as the master %s, not %s: import from there; nothing was changed", w.addr(), at, w.Name, master.Addr))
		}
	}
	im.ui.Printf("Sentinels that watch %s: %d", master.Addr, len(seen))
	return seen, nil
}

var errUncounted = errors.New("the Sentinels cannot be counted")

const uncountedCure = "If the source has none, or you move their clients, pass --leave-sentinels"

// collectHellos returns the Sentinels that monitor the server at addr. Each Sentinel subscribes to the server's hello
// channel, so the number of subscribers says how many to expect. collectHellos listens on that channel until it has
// heard that many Sentinels, or until helloTimeout has passed.
func collectHellos(ctx context.Context, addr string, o clusterclient.Options) ([]sentinelPeer, error) {
	c, err := clusterclient.Dial(ctx, addr, o)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	v, err := respclient.Check(c.Do("PUBSUB", "NUMSUB", sentinel.HelloChannel))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUncounted, err)
	}
	if len(v.Elems) < 2 || v.Elems[1].Int == 0 {
		return nil, nil
	}
	if _, err := respclient.Check(c.Do("SUBSCRIBE", sentinel.HelloChannel)); err != nil {
		return nil, fmt.Errorf("listen for Sentinels at %s: %w", addr, err)
	}
	found := map[string]sentinelPeer{}
	for end := time.Now().Add(helloTimeout); len(found) < int(min(v.Elems[1].Int, sentinelsMax)); {
		if c.Timeout = time.Until(end); c.Timeout <= 0 {
			break
		}
		m, err := c.Receive()
		if err != nil {
			break // Go on with those found so far.
		}
		if words := m.Strings(); len(words) == 3 && words[0] == "message" {
			if h, ok := sentinel.ParseHello(words[2]); ok {
				found[h.ID+" "+h.Name] = sentinelPeer{Hello: h}
			}
		}
	}
	return slices.Collect(maps.Values(found)), nil
}

// moveClients ends the pause of the old master after the cluster has taken over. Without Sentinels, the old master's
// clients stay connected, and their writes are refused.
//
// With Sentinels, moveClients first announces the leader to them as the new master. Then it disconnects the old
// master's clients, so that they ask a Sentinel again. The commands that the pause was holding were never executed, and
// client libraries resend them to the new master.
func (c *cutOver) moveClients(ctx context.Context, s *liveSource) error {
	if len(c.sentinels) == 0 {
		_, err := c.master.Ask("CLIENT", "UNPAUSE")
		c.unblockClients()
		return err
	}
	began := time.Now()
	err := c.notifySentinels(ctx, s)
	if err == nil {
		_, err = c.master.Ask("CLIENT", "KILL", "TYPE", "normal")
	}
	_, unpause := c.master.Ask("CLIENT", "UNPAUSE")
	if err = errors.Join(err, unpause); err != nil {
		return fmt.Errorf("the Sentinels and their clients were not notified: %w", err)
	}
	for i := range c.sentinels {
		if w := &c.sentinels[i]; !w.notified { // Try the old master's hello channel instead.
			_, err := c.master.Ask("PUBLISH", sentinel.HelloChannel, w.announcement.String())
			c.im.ui.Printf("the Sentinel %s could not be notified directly: check that it reports %s as %s", w.addr(), c.leader, w.Name)
			if err != nil {
				return err
			}
		}
	}
	_, err = c.master.Ask("CLIENT", "KILL", "TYPE", "pubsub")
	c.im.ui.Printf("the Sentinels were told that %s is the master, and the clients of %s were disconnected so that they ask again (%s)", c.leader, c.master.Addr, time.Since(began).Round(time.Millisecond).String())
	c.disablePromotion(ctx, s)
	return err
}

// unblockClients sends an error to each client that is blocked at the old master in BLPOP or a similar command. The old
// master takes no more writes, so such a client would otherwise wait in vain. If the client tries the command again,
// the fence refuses it.
func (c *cutOver) unblockClients() {
	v, err := c.master.Ask("CLIENT", "LIST", "TYPE", "normal")
	if err != nil {
		return
	}
	for line := range strings.Lines(v.Str) {
		id, rest, _ := strings.Cut(strings.TrimPrefix(line, "id="), " ")
		_, flags, _ := strings.Cut(rest, " flags=")
		if flags, _, _ = strings.Cut(flags, " "); strings.Contains(flags, "b") {
			_, _ = c.master.Do("CLIENT", "UNBLOCK", id, "ERROR") // The client may have just disconnected.
		}
	}
}

// notifySentinels announces the cluster's leader as the new master, by sending each Sentinel a hello.
//
// A hello carries an epoch, which is a number that grows with each failover. A Sentinel adopts the master with the
// highest epoch, so this hello has a higher epoch than any seen so far.
//
// A hello also has the address and id of the Sentinel that sends it, but this process is no Sentinel. Every Redoubt
// node can act as a Sentinel, so the hello names the leader as its sender.
func (c *cutOver) notifySentinels(ctx context.Context, s *liveSource) error {
	id, err := c.im.Inspect(ctx, c.leader, "SENTINEL", "MYID")
	if err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(c.leader)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	ip := numericHost(ctx, host)
	epoch := uint64(0)
	for i := range c.sentinels {
		epoch = max(epoch, c.sentinels[i].Epoch+1, c.sentinels[i].MasterEpoch+1, c.sentinels[i].announcement.Epoch+1)
	}
	var all sync.WaitGroup
	for i := range c.sentinels {
		w := &c.sentinels[i]
		at := host
		if !w.resolvesNames() {
			at = ip
		}
		w.announcement = sentinel.Hello{IP: ip, Port: port, ID: id.Str, Epoch: epoch, Name: w.Name, MasterHost: at, MasterPort: port, MasterEpoch: epoch}
		all.Go(func() { w.notified = s.notifySentinel(ctx, w.addr(), &w.announcement) == nil || w.notified })
	}
	all.Wait()
	return nil
}

// numericHost returns an IP address of a host, or host itself if the name cannot be resolved.
func numericHost(ctx context.Context, host string) string {
	if ips, err := net.DefaultResolver.LookupHost(ctx, host); err == nil && len(ips) > 0 {
		return ips[0]
	}
	return host
}

var errNotFollowed = errors.New("the Sentinel names another master")

// dialSentinel connects to a Sentinel. It logs in with the Sentinels' own password if the user has given one, and
// otherwise with the source's credentials. If that fails, it tries again without logging in.
func (s *liveSource) dialSentinel(ctx context.Context, addr string) (*respclient.Conn, error) {
	o := s.opts
	if s.sentinelPassword != "" {
		o.User, o.Password = "", s.sentinelPassword
	}
	c, err := clusterclient.Dial(ctx, addr, o)
	if err != nil {
		o.User, o.Password = "", ""
		c, err = clusterclient.Dial(ctx, addr, o)
	}
	if err == nil {
		c.Timeout = sentinelTimeout
	}
	return c, err
}

func (s *liveSource) notifySentinel(ctx context.Context, addr string, h *sentinel.Hello) error {
	c, err := s.dialSentinel(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	v, err := c.Do("PUBLISH", sentinel.HelloChannel, h.String())
	if err == nil {
		err = clusterclient.ReplyError(v)
	}
	if err == nil {
		v, err = c.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", h.Name)
	}
	if err == nil && !slices.Equal(v.Strings(), []string{h.MasterHost, h.MasterPort}) {
		err = errNotFollowed
	}
	return err
}

// disablePromotion sets the replica priority of the old master and its replicas to 0, so that the Sentinels never
// promote one of them. After a cut-over the Sentinels regard the cluster's leader as the master, and turn the old
// servers into its replicas. If the Sentinels later lost contact with the leader, they could promote one of these
// servers. But such a replica gets the writes asynchronously, so it could lack some that the cluster has acknowledged.
func (c *cutOver) disablePromotion(ctx context.Context, s *liveSource) {
	failed := []string{}
	if c.master.set("slave-priority", "0") != nil {
		failed = append(failed, c.master.Addr)
	}
	for _, addr := range c.master.replicas() {
		r, err := s.dial(ctx, addr)
		if err != nil {
			if !errors.Is(err, errIsRedoubt) {
				failed = append(failed, addr)
			}
			continue
		}
		if r.set("slave-priority", "0") != nil {
			failed = append(failed, addr)
		}
		_ = r.Close()
	}
	if len(failed) > 0 {
		c.im.ui.Printf("set replica-priority to 0 on %s, or shut them down: Sentinels may promote them if the cluster becomes unreachable", strings.Join(failed, ", "))
	}
}

// replicas returns the addresses of the server's replicas, as of when c.Info was last read.
func (c *sourceConn) replicas() (addrs []string) {
	for i := 0; ; i++ {
		text, ok := c.Info[fmt.Sprint("slave", i)]
		if !ok {
			return addrs
		}
		f := map[string]string{}
		for part := range strings.SplitSeq(text, ",") {
			name, value, _ := strings.Cut(part, "=")
			f[name] = value
		}
		addrs = append(addrs, net.JoinHostPort(f["ip"], f["port"]))
	}
}
