package proxy

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// httpTimeout bounds a request for metrics or a check.
const httpTimeout = 10 * time.Second

func (p *Proxy) serveHTTP() error {
	if p.cfg.HTTP == "" {
		return nil
	}
	l, err := p.listenAt(p.cfg.HTTP)
	if err != nil {
		return fmt.Errorf("serve metrics at %s: %w", p.cfg.HTTP, err)
	}
	p.webListener = l
	p.web = &http.Server{Handler: p.Handler(), ReadTimeout: httpTimeout, WriteTimeout: httpTimeout}
	p.wg.Go(func() { _ = p.web.Serve(l) })
	return nil
}

// Handler serves /healthz, /readyz, /metrics and /targets.
func (p *Proxy) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(p.metrics(), promhttp.HandlerOpts{}))
	mux.Handle("GET /targets", &targetList{ask: p.askForTargets})
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		switch ready, all := p.countShards((*shard).ready), int64(len(p.shards())); {
		case p.accepting.Err() != nil:
			http.Error(w, "the proxy is stopping", http.StatusServiceUnavailable)
		case !p.status().Ready:
			reason := cmp.Or(p.Trouble(), "no node with a leader serves the proxy")
			http.Error(w, reason, http.StatusServiceUnavailable)
		case ready == 0:
			http.Error(w, cancelOverdue, http.StatusServiceUnavailable)
		case ready < all:
			fmt.Fprintf(w, "ok, but only %d of %d shards serve the proxy\n", ready, all)
			for _, s := range p.shards() {
				if trouble := s.Status().Trouble; trouble != "" {
					fmt.Fprintln(w, trouble)
				}
			}
		case !p.Protected():
			fmt.Fprintln(w, "ok, but writes are not known to be protected")
		default:
			fmt.Fprintln(w, "ok")
		}
	})
	return mux
}

// Ready reports whether the proxy takes new clients, reaches a node that can serve them, and lets writes pass. One
// shard is enough, or an application would be taken out of service for a shard that it may not need.
func (p *Proxy) Ready() bool {
	return p.accepting.Err() == nil && p.countShards((*shard).ready) > 0
}

// Trouble says why the proxy can use none of the clusters that it reaches, or is empty.
func (p *Proxy) Trouble() string { return p.status().Trouble }

// Protected reports whether the cluster has been seen to tell what became of a write.
func (p *Proxy) Protected() bool { return p.shared.Protected() }
