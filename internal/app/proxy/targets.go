package proxy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// targetsTimeout leaves time to answer within httpTimeout.
const targetsTimeout = httpTimeout - 2*time.Second

// targetList serves the nodes' HTTP ports to Prometheus. A node can serve them too, but its address lasts only as long
// as its machine, while the proxy follows the members.
type targetList struct {
	ask func(context.Context) ([]link.TargetGroup, error)
	// asking lets one request at a time reach the cluster, because the port has no login.
	asking sync.Mutex
	// last is the newest list that a node has confirmed, or nil. It is served while no node can confirm one, so that a
	// Prometheus which restarts during an outage still scrapes the nodes that are left.
	last atomic.Pointer[[]link.TargetGroup]
}

func (t *targetList) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := t.refresh(r.Context())
	groups := t.last.Load()
	if groups == nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(groups) // An error means that the client has disconnected.
}

func (t *targetList) refresh(ctx context.Context) error {
	if !t.asking.TryLock() {
		return errors.New("the proxy is asking the cluster for its members; try again")
	}
	defer t.asking.Unlock()
	ctx, cancel := context.WithTimeout(ctx, targetsTimeout)
	defer cancel()
	groups, err := t.ask(ctx)
	if err == nil {
		t.last.Store(&groups)
	}
	return err
}

// askForTargets tries the shards that have a leader first. Each of them lists the members of all.
func (p *Proxy) askForTargets(ctx context.Context) ([]link.TargetGroup, error) {
	var failure error
	for _, led := range []bool{true, false} {
		for _, s := range p.shards() {
			if s.Led() != led {
				continue
			}
			groups, err := s.Targets(ctx)
			if err == nil {
				return groups, nil
			}
			failure = cmp.Or(failure, err)
		}
	}
	return nil, cmp.Or(failure, errors.New("no node answers the proxy"))
}
