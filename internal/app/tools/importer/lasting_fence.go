package importer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
)

// A fence that is only in a master's memory ends with a restart or a failover. A client that has not moved yet could
// then write to the source, and the cluster would never get those writes. So a cut-over also fences the replicas that
// may be promoted, and saves each fence in the server's configuration file, before the cluster takes over.

// writableSource explains why a fence would not last. It returns nil if err is nil, or if the operator accepts that.
func (im *importer) writableSource(err error) error {
	if err == nil {
		return nil
	}
	if im.opts.AllowWritableSource {
		im.ui.Warnf("the source may take writes again after a restart or a failover: %s", err.Error())
		return nil
	}
	return fmt.Errorf("the source would take writes again after a restart or a failover, and the cluster would not get "+
		"them: %w. Mend that, or pass --allow-writable-source and shut the source down after the cut-over", err)
}

// checkConfigFile fails if the server has no file in which a fence could be saved.
func (c *sourceConn) checkConfigFile() error {
	if c.Info["config_file"] == "" {
		return fmt.Errorf("%s has no configuration file", c.Addr)
	}
	return nil
}

// knownReplicas returns the replicas of a master, with those that only its Sentinels list. Such a replica is down or
// cut off, and may be promoted once it is back.
func (im *importer) knownReplicas(ctx context.Context, s *liveSource, master *sourceConn, watchers []sentinelPeer) []string {
	addrs := master.replicas()
	for _, w := range watchers {
		c, err := s.dialSentinel(ctx, w.addr())
		if err != nil { // The other Sentinels know the same replicas.
			continue
		}
		c.Timeout = trialTimeout
		listed, _ := c.Do("SENTINEL", "SLAVES", w.Name)
		_ = c.Close()
		for _, e := range listed.Elems {
			addrs = append(addrs, net.JoinHostPort(e.Fields()["ip"], e.Fields()["port"]))
		}
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	st, err := im.AwaitLeader(ctx)
	if err != nil {
		return addrs
	}
	// Each former leader has been a replica of the source, and may be down now. If it had no plain port at that
	// time, the Sentinels know it by its TLS port.
	return slices.DeleteFunc(addrs, func(addr string) bool {
		return slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool {
			host, _, _ := net.SplitHostPort(m.RespAddr)
			return hasAddr(ctx, []string{addr}, m.RespAddr) ||
				m.TLSPort != 0 && hasAddr(ctx, []string{addr}, net.JoinHostPort(host, strconv.Itoa(m.TLSPort)))
		})
	})
}

// findReplicas connects to the given replicas, which saveFence then fences with the master. The cluster's leader and a
// relay also appear as replicas, and are left out. The caller must call closeReplicas.
func (c *cutOver) findReplicas(ctx context.Context, s *liveSource, addrs []string) error {
	for _, addr := range addrs {
		if strings.HasSuffix(addr, ":0") { // A relay announces this port.
			continue
		}
		conn, err := s.dial(ctx, addr)
		switch {
		case err == nil && slices.ContainsFunc(c.standbys, func(r *cutOver) bool { return r.master.Info["run_id"] == conn.Info["run_id"] }):
			_ = conn.Close() // The replica is known by two names.
		case err == nil:
			c.standbys = append(c.standbys, &cutOver{im: c.im, master: conn})
		case !errors.Is(err, errIsRedoubt):
			if err := c.im.writableSource(fmt.Errorf("its replica %s: %w", addr, err)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *cutOver) closeReplicas() {
	for _, r := range c.standbys {
		_ = r.master.Close()
	}
}

// saveFence makes the fence of the master last. If it fails, the caller must call unfence.
func (c *cutOver) saveFence() error {
	for _, r := range c.standbys {
		err := r.fence()
		if err == nil {
			err = r.rewriteConfig()
		}
		if err := c.im.writableSource(err); err != nil {
			return err
		}
	}
	return c.im.writableSource(c.rewriteConfig())
}

func (c *cutOver) rewriteConfig() error {
	_, err := c.master.Ask("CONFIG", "REWRITE")
	c.saved = !isReply(err) // Without a reply, the file may have been written.
	return err
}

// restoreSettings undoes the methods fence and saveFence.
func (c *cutOver) restoreSettings() (err error) {
	for _, r := range c.standbys {
		if r.replicas != "" {
			err = errors.Join(err, r.restoreSettings())
		}
	}
	if c.lag == "0" {
		err = errors.Join(err, c.master.set("min-replicas-max-lag", c.lag))
	}
	err = errors.Join(err, c.master.set("min-replicas-to-write", c.replicas))
	if c.saved {
		err = errors.Join(err, c.rewriteConfig())
	}
	return err
}
