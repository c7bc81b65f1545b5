package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// After a cut-over the source's Sentinels must connect to the cluster's nodes. Whether their network and their TLS
// settings allow that, only the Sentinels themselves can find out. So a cut-over begins with trials: each Sentinel is
// asked to monitor each node for a moment, under a master name that no application uses (ADR 39).

const (
	trialPrefix = "redoubt-trial-"
	// trialQuorum is the number of Sentinels that must agree before a node that is monitored for a trial counts as
	// down. It is too high to be reached, so a trial never starts a failover.
	trialQuorum = "1000000"
	// trialTimeout is how long a Sentinel gets to reach the nodes. A Sentinel tries once a second, so this allows
	// several attempts.
	trialTimeout = 5 * time.Second

	sentinelsCure = "docs/start/MIGRATION.md has the steps under \"If you have Sentinels\", and --leave-sentinels " +
		"leaves it to you to move their clients"
)

// candidate is a node that may become the Sentinels' master.
type candidate struct {
	addr, runID string
	onlyTLS     bool
}

// checkSentinels fails if it finds that the Sentinels or their clients could not switch to the cluster, because a node
// would refuse their logins or is out of a Sentinel's reach. It tests every node that could become the leader and serve
// clients, except the nodes that the cluster itself reports as unreachable.
//
// If this process cannot run the test at some Sentinel, for example for lack of its password, that normally causes only
// a warning. But it is an error if a node takes only TLS while the source does not use TLS. The Sentinels of such a
// source connect without TLS, so they are not expected to reach that node.
func (im *importer) checkSentinels(ctx context.Context, s *liveSource, master *sourceConn, all []sentinelPeer) error {
	ctx, stop := terminal.Interruptible(ctx) // Ctrl-C only ends ctx, so the Sentinels are still cleaned up.
	defer stop()
	nodes, err := im.candidates(ctx)
	if err != nil {
		return err
	}
	if err = im.checkLogins(ctx, s, master, nodes); err == nil {
		err = im.checkReach(ctx, s, all, nodes)
	}
	if err != nil {
		return fmt.Errorf("%w. The source still takes writes; %s", err, sentinelsCure)
	}
	return ctx.Err()
}

func (im *importer) candidates(ctx context.Context) (nodes []candidate, err error) {
	st, err := im.AwaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range st.Members {
		if !m.Voter || m.Witness || m.State == cluster.StateUnreachable {
			continue
		}
		if err := im.RefuseOtherNodes(ctx, st, m); err != nil {
			return nil, err
		}
		info, err := im.Info(ctx, m.RespAddr, "server")
		if err != nil {
			return nil, err
		}
		// A node whose setting "port" is 0 takes only TLS. If the setting cannot be read, the node counts as having a
		// plain port. The trials still show whether the Sentinels can reach it.
		port, _ := im.Inspect(ctx, m.RespAddr, "CONFIG", "GET", "port")
		nodes = append(nodes, candidate{m.RespAddr, info["run_id"], port.Fields()["port"] == "0"})
	}
	return nodes, nil
}

func (im *importer) checkReach(ctx context.Context, s *liveSource, all []sentinelPeer, nodes []candidate) error {
	results := make([]error, len(all))
	var wg sync.WaitGroup
	for i, w := range all {
		if !slices.ContainsFunc(all[:i], func(o sentinelPeer) bool { return o.ID == w.ID }) {
			wg.Go(func() { results[i] = w.tryNodes(ctx, s, nodes) })
		}
	}
	wg.Wait()
	needsTLS := !s.opts.TLS && slices.ContainsFunc(nodes, func(n candidate) bool { return n.onlyTLS })
	var failures []string
	for i, err := range results {
		switch {
		case err == nil:
		case errors.Is(err, errUnreached), needsTLS:
			failures = append(failures, fmt.Sprintf("the Sentinel %s: %s", all[i].addr(), err))
		default:
			im.ui.Warnf("it is NOT known whether the Sentinel %s can reach the cluster, because it cannot be asked: %s; "+
				"a password of its own goes into %s", all[i].addr(), err.Error(), SentinelPasswordEnv)
		}
	}
	if len(failures) == 0 {
		return nil
	}
	cause := "Check the firewall, the addresses that the nodes advertise, and the Sentinels' TLS (tls-replication)"
	if needsTLS {
		cause = "The nodes take only TLS, which the Sentinels of a plain Redis do not speak, so give each node a plain port"
	}
	return fmt.Errorf("%s. %s", strings.Join(failures, "; "), cause)
}

var errUnreached = errors.New("it cannot reach or log in to")

// tryNodes tests whether this Sentinel can reach each of the given nodes. It has the Sentinel monitor each node under a
// temporary master name, and removes those names again at the end. It returns errUnreached if the Sentinel cannot reach
// or log in to some node. Any other error means that the test could not be run, so nothing is known.
func (w *sentinelPeer) tryNodes(ctx context.Context, s *liveSource, nodes []candidate) error {
	c, err := s.dialSentinel(ctx, w.addr())
	if err != nil {
		return err
	}
	defer c.Close()
	c.Timeout = trialTimeout // Replies can be slow, since a Sentinel syncs its configuration file after each change.
	for _, n := range nodes {
		remove := func() { _, _ = c.Do("SENTINEL", "REMOVE", trialPrefix+n.addr) }
		remove() // If an earlier import was killed here, the Sentinel may still have this temporary master name.
		defer remove()
		if err := w.beginTrial(ctx, c, s.opts, n); err != nil {
			return err
		}
	}
	for end := time.Now().Add(trialTimeout); tick.Sleep(ctx, pollInterval); {
		var unreached []string
		for _, n := range nodes {
			view, err := respclient.Check(c.Do("SENTINEL", "MASTER", trialPrefix+n.addr))
			if err != nil {
				return err
			}
			// The run id is a random id of the node's process, which the Sentinel reads from the node's INFO. So if the
			// Sentinel reports the right run id, it has reached the node and has logged in.
			if view.Fields()["runid"] != n.runID {
				unreached = append(unreached, n.addr)
			}
		}
		if len(unreached) == 0 {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%w %s", errUnreached, strings.Join(unreached, ", "))
		}
	}
	return ctx.Err()
}

func (w *sentinelPeer) beginTrial(ctx context.Context, c *respclient.Conn, login clusterclient.Options, n candidate) error {
	host, port, err := net.SplitHostPort(n.addr)
	if err != nil {
		return err
	}
	if !w.resolvesNames() {
		host = numericHost(ctx, host)
	}
	name := trialPrefix + n.addr
	// A Sentinel publishes hellos at each server that it monitors, and during a trial these would name the tested node
	// as a master. When the cluster's leader sees a hello that names another of the cluster's nodes, it corrects that
	// by announcing itself. The Sentinel would then tell its clients of a switch of masters. The option rename-command
	// prevents this: under this temporary master name, the Sentinel sends PING in place of PUBLISH, and so publishes no
	// hello.
	set := []string{"SENTINEL", "SET", name, "rename-command", "PUBLISH", "PING", "auth-pass", login.Password}
	if login.User != "" {
		set = append(set, "auth-user", login.User)
	}
	// Send MONITOR and SET in one packet, so that the Sentinel has the password before it first connects to the node.
	monitor := respclient.AppendCommand(nil, "SENTINEL", "MONITOR", name, host, port, trialQuorum)
	if err := c.SendRaw(respclient.AppendCommand(monitor, set...)); err != nil {
		return err
	}
	_, monitorErr := respclient.Check(c.Receive())
	_, setErr := respclient.Check(c.Receive())
	if errcode.Is(monitorErr, errcode.InvalidIP) {
		return fmt.Errorf("%w %s, whose name it cannot resolve", errUnreached, n.addr)
	}
	return cmp.Or(monitorErr, setErr)
}
