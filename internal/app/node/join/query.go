package join

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	statusTimeout = 3 * time.Second
	// startTimeout replaces statusTimeout while the node's start waits for the answers.
	startTimeout = 2 * time.Second
)

// askAll requests the status of all addresses at once. It returns the answers in the order of the addresses.
func (j *Joiner) askAll(ctx context.Context, named []string, timeout time.Duration) []life.Answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addrs := j.resolve(ctx, named)
	answers := make([]life.Answer, len(addrs))
	var asked sync.WaitGroup
	for i, addr := range addrs {
		asked.Go(func() {
			st, err := j.askStatus(ctx, addr)
			answers[i] = life.Answer{Addr: addr, Status: st, Err: err, Denied: errors.Is(err, ErrDenied)}
			answers[i].Named = j.nameOf(addr)
			answers[i].Stopped = errors.Is(err, syscall.ECONNREFUSED)
			if err == nil && len(st.Members) == 0 {
				answers[i].Level = st.SupportedLevel
			}
		})
	}
	asked.Wait()
	return answers
}

// resolve expands each host name to all its current addresses, such as the pods of a headless service. A name that does
// not resolve is kept, so that dialing it reports the error.
func (j *Joiner) resolve(ctx context.Context, named []string) []string {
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
			j.names.Store(addr, host)
			addrs = append(addrs, addr)
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// nameOf undoes resolve.
func (j *Joiner) nameOf(addr string) string {
	name, resolved := j.names.Load(addr)
	if _, port, err := net.SplitHostPort(addr); err == nil && resolved {
		return net.JoinHostPort(name.(string), port)
	}
	return addr
}

func (j *Joiner) askStatus(ctx context.Context, addr string) (*cluster.ClusterStatus, error) {
	reply, err := j.ask(ctx, addr, "REDOUBT", "STATUS")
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
func (j *Joiner) ask(ctx context.Context, addr string, words ...string) (respclient.Value, error) {
	name, _ := j.names.Load(addr)
	host, _ := name.(string)
	return j.cfg.Ask(ctx, addr, host, words...)
}

// joinAddrs returns the configured join addresses. A rejoining node without any uses its old address book.
func (j *Joiner) joinAddrs() []string {
	former := j.formerPath()
	if len(j.cfg.Addrs) > 0 || former == "" && !j.cfg.Settings.Rejoin {
		return j.cfg.Addrs
	}
	if former != "" && isUnused(former) { // That book has only this node, perhaps under the id that it has given up.
		return nil
	}
	var book cluster.BookState
	if err := storage.ReadBook(cmp.Or(former, j.cfg.Dir), &book); err != nil {
		j.log.Warn("failed to read the address book", "err", err)
	}
	return j.peerRespAddrs(book)
}

// peerRespAddrs returns the client addresses of the other nodes in an address book.
func (j *Joiner) peerRespAddrs(book cluster.BookState) (addrs []string) {
	for id, e := range book.Nodes {
		if id != j.cfg.Settings.NodeID && e.Resp != "" {
			addrs = append(addrs, e.Resp)
		}
	}
	return addrs
}
