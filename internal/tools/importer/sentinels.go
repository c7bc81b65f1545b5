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

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

const (
	// helloTimeout is how long to listen for hello messages, which each Sentinel sends every two seconds.
	helloTimeout = 5 * time.Second
	// sentinelTimeout bounds a request to a Sentinel. It is short because clients are paused meanwhile.
	sentinelTimeout = 500 * time.Millisecond
	sentinelsMax    = 1000
)

// sentinelPeer is a Sentinel that monitors the source under one master name.
type sentinelPeer struct {
	sentinel.Hello
	announcement sentinel.Hello // the hello that announces the new master
	notified     bool           // the Sentinel has adopted it
}

func (s *sentinelPeer) addr() string { return net.JoinHostPort(s.IP, s.Port) }

// findSentinels finds the Sentinels that monitor a master. It fails if they consider another Redis the master, because
// that one would be taking writes too.
func (im *importer) findSentinels(ctx context.Context, s *liveSource, master *sourceConn) ([]sentinelPeer, error) {
	if im.opts.LeaveSentinels {
		return nil, nil
	}
	seen, err := collectHellos(ctx, s, master)
	if err != nil || len(seen) == 0 {
		return nil, err
	}
	for _, w := range seen {
		at := net.JoinHostPort(w.MasterHost, w.MasterPort)
		if at == master.addr || at == s.addr() {
			continue
		}
		other, err := s.dial(ctx, at)
		if err != nil {
			return nil, fmt.Errorf("the Sentinel %s reports %s as the master %s, which is unreachable: %w", w.addr(), at, w.Name, err)
		}
		same := other.info["run_id"] == master.info["run_id"]
		if err := other.Close(); err != nil || !same {
			return nil, errors.Join(err, fmt.Errorf("the Sentinel %s reports %s as the master %s, not %s: import from there; nothing was changed", w.addr(), at, w.Name, master.addr))
		}
	}
	im.ui.Printf("Sentinels that watch %s: %d", master.addr, len(seen))
	return seen, im.checkSourceCredentials(ctx, s)
}

// checkSourceCredentials checks that the cluster accepts the source's credentials, which its Sentinels and their
// clients will use.
func (im *importer) checkSourceCredentials(ctx context.Context, s *liveSource) error {
	if s.opts.Password == "" {
		return nil
	}
	leader, err := im.LeaderAddr(ctx)
	if err != nil {
		return err
	}
	o := im.Options
	o.User, o.Password = s.opts.User, s.opts.Password
	c, err := clusterclient.Dial(ctx, leader, o)
	if err != nil {
		return fmt.Errorf("the cluster rejects the source's password, which its clients and Sentinels use: %w. "+
			"Set it on the cluster (docs/operate/SECURITY.md), or use --leave-sentinels", err)
	}
	return c.Close()
}

// collectHellos listens on the master's hello channel until every subscribed Sentinel has announced itself.
func collectHellos(ctx context.Context, s *liveSource, master *sourceConn) ([]sentinelPeer, error) {
	v, err := master.ask("PUBSUB", "NUMSUB", sentinel.HelloChannel)
	if err != nil || len(v.Elems) < 2 || v.Elems[1].Int == 0 {
		return nil, nil //nolint:nilerr // Without permission to ask, assume that there are no Sentinels.
	}
	c, err := s.dial(ctx, master.addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := c.ask("SUBSCRIBE", sentinel.HelloChannel); err != nil {
		return nil, err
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

// moveClients announces the new master to the Sentinels and disconnects the old master's clients, so that they ask
// again. Their paused commands were never executed, and client libraries resend them to the new master.
func (c *cutOver) moveClients(ctx context.Context, s *liveSource) error {
	if len(c.sentinels) == 0 {
		_, err := c.master.ask("CLIENT", "UNPAUSE")
		c.unblockClients()
		return err
	}
	began := time.Now()
	err := c.notifySentinels(ctx, s)
	if err == nil {
		_, err = c.master.ask("CLIENT", "KILL", "TYPE", "normal")
	}
	_, unpause := c.master.ask("CLIENT", "UNPAUSE")
	if err = errors.Join(err, unpause); err != nil {
		return fmt.Errorf("the cluster takes writes, but the Sentinels and their clients were not notified: %w", err)
	}
	for i := range c.sentinels {
		if w := &c.sentinels[i]; !w.notified { // Try the old master's hello channel instead.
			_, err := c.master.ask("PUBLISH", sentinel.HelloChannel, w.announcement.String())
			c.im.ui.Printf("the Sentinel %s could not be notified directly: check that it reports %s as %s", w.addr(), c.leader, w.Name)
			if err != nil {
				return err
			}
		}
	}
	_, err = c.master.ask("CLIENT", "KILL", "TYPE", "pubsub")
	c.im.ui.Printf("the Sentinels now report %s as the master, and the clients of %s were disconnected so that they ask again (%s)", c.leader, c.master.addr, time.Since(began).Round(time.Millisecond).String())
	c.disablePromotion(ctx, s)
	return err
}

// unblockClients unblocks clients in BLPOP and similar commands. The old master will never serve them, and their retry
// is refused.
func (c *cutOver) unblockClients() {
	v, err := c.master.ask("CLIENT", "LIST", "TYPE", "normal")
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

// notifySentinels announces the cluster's leader as the new master. The hello is sent in the leader's name, since every
// node also acts as a Sentinel.
func (c *cutOver) notifySentinels(ctx context.Context, s *liveSource) error {
	id, err := c.im.Do(ctx, c.leader, "SENTINEL", "MYID")
	if err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(c.leader)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	ip := host
	if ips, err := net.DefaultResolver.LookupHost(ctx, host); err == nil && len(ips) > 0 {
		ip = ips[0]
	}
	epoch := uint64(0)
	for i := range c.sentinels {
		epoch = max(epoch, c.sentinels[i].Epoch+1, c.sentinels[i].MasterEpoch+1, c.sentinels[i].announcement.Epoch+1)
	}
	var all sync.WaitGroup
	for i := range c.sentinels {
		w := &c.sentinels[i]
		at := host
		if net.ParseIP(w.MasterHost) != nil {
			at = ip // This Sentinel does not resolve host names.
		}
		w.announcement = sentinel.Hello{IP: ip, Port: port, ID: id.Str, Epoch: epoch, Name: w.Name, MasterHost: at, MasterPort: port, MasterEpoch: epoch}
		all.Go(func() { w.notified = notifySentinel(ctx, w.addr(), s.opts, &w.announcement) == nil || w.notified })
	}
	all.Wait()
	return nil
}

var errNotFollowed = errors.New("the Sentinel names another master")

// dialSentinel connects with the source's credentials, and without any if that fails.
func dialSentinel(ctx context.Context, addr string, o clusterclient.Options) (*respclient.Conn, error) {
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

func notifySentinel(ctx context.Context, addr string, o clusterclient.Options, h *sentinel.Hello) error {
	c, err := dialSentinel(ctx, addr, o)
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

// disablePromotion keeps the Sentinels from ever promoting the old Redis servers. They become asynchronous replicas of
// the leader and may lack its latest writes.
func (c *cutOver) disablePromotion(ctx context.Context, s *liveSource) {
	failed := []string{}
	if c.master.set("slave-priority", "0") != nil {
		failed = append(failed, c.master.addr)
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

// replicas returns the addresses of the server's replicas.
func (c *sourceConn) replicas() (addrs []string) {
	for i := 0; ; i++ {
		text, ok := c.info[fmt.Sprint("slave", i)]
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
