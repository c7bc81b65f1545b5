package join

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// resolve expands each host name to all its current addresses, such as the pods of a headless service. A name that does
// not resolve is kept, so that dialing it reports the error.
func (f *finder) resolve(ctx context.Context, named []string) []string {
	var addrs []string
	for _, a := range named {
		host, port, err := net.SplitHostPort(a)
		var ips []string
		if err == nil {
			ips, err = net.DefaultResolver.LookupHost(ctx, host)
		}
		if err != nil {
			addrs = append(addrs, a)
			continue
		}
		for _, ip := range ips {
			addr := net.JoinHostPort(ip, port)
			f.names.Store(addr, host)
			addrs = append(addrs, addr)
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

const statusTimeout = 3 * time.Second

// statusResult is the status of the node at a client address, or the error from asking it.
type statusResult struct {
	addr string
	st   *cluster.ClusterStatus
	err  error
}

// queryStatuses requests the status of all addresses concurrently and yields results as they arrive. If the caller
// stops early, it cancels the remaining requests and waits for them.
func (f *finder) queryStatuses(ctx context.Context, addrs []string) iter.Seq[statusResult] {
	return func(yield func(statusResult) bool) {
		var asked sync.WaitGroup
		defer asked.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		answers := make(chan statusResult, len(addrs))
		for _, addr := range addrs {
			asked.Go(func() {
				st, err := f.askStatus(ctx, addr)
				answers <- statusResult{addr, st, err}
			})
		}
		for range addrs {
			if !yield(<-answers) {
				return
			}
		}
	}
}

// withoutSelf returns addrs without this node's own.
func (m *Member) withoutSelf(addrs []string) []string {
	return slices.DeleteFunc(slices.Clone(addrs), func(a string) bool { return a == m.respAddr })
}

// peerRespAddrs returns the client addresses of the other nodes in an address book.
func (f *finder) peerRespAddrs(book cluster.BookState) (addrs []string) {
	for id, e := range book.Nodes {
		if id != f.cfg.NodeID && e.Resp != "" {
			addrs = append(addrs, e.Resp)
		}
	}
	return addrs
}

// memberCount returns the size of this node's cluster, or 0 if it is in none.
func (m *Member) memberCount() int {
	voters, nonVoters := m.node.Suffrage()
	return voters + nonVoters
}

func (f *finder) askStatus(ctx context.Context, addr string) (*cluster.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reply, err := f.ask(ctx, addr, "REDOUBT", "STATUS")
	if reply.IsError() {
		err = fmt.Errorf("ask %s: %w", addr, err)
	}
	if err != nil {
		return nil, err
	}
	st := new(cluster.ClusterStatus)
	if err := json.Unmarshal([]byte(reply.Text()), st); err != nil {
		return nil, fmt.Errorf("status of %s: %w", addr, err)
	}
	return st, nil
}

// ask calls Config.Ask with the host name from which addr was resolved.
func (f *finder) ask(ctx context.Context, addr string, words ...string) (respclient.Value, error) {
	name, _ := f.names.Load(addr)
	host, _ := name.(string)
	return f.cfg.Ask(ctx, addr, host, words...)
}

// otherCluster returns the first address that belongs to a cluster other than own.
func (f *finder) otherCluster(ctx context.Context, addrs []string, own string) (addr, id string) {
	for a := range f.queryStatuses(ctx, f.resolve(ctx, addrs)) {
		if a.err == nil && own != "" && !slices.Contains([]string{"", own}, a.st.ClusterID) {
			return a.addr, a.st.ClusterID
		}
	}
	return "", ""
}
