package proxy

import (
	"cmp"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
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

// Handler serves /healthz, /readyz and /metrics.
func (p *Proxy) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(p.metrics(), promhttp.HandlerOpts{}))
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

func (p *Proxy) metrics() *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	gauge := func(name, help string, value func() int64) {
		opts := prometheus.GaugeOpts{Name: "redoubt_proxy_" + name, Help: help}
		r.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 { return float64(value()) }))
	}
	flag := func(name, help string, isSet func() bool) {
		gauge(name, help, func() int64 {
			if isSet() {
				return 1
			}
			return 0
		})
	}
	counter := func(name, help string, value *atomic.Int64) {
		opts := prometheus.CounterOpts{Name: "redoubt_proxy_" + name + "_total", Help: help}
		r.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return float64(value.Load()) }))
	}
	flag("ready", "1 if a node with a leader serves the proxy, and no cancellation is overdue.", p.Ready)
	flag("protected", "1 if the cluster can tell what became of a write.", p.Protected)
	flag("leader_reachable", "1 if the leader of each shard answers the proxy.", func() bool { return p.status().Led })
	gauge("shards", "Shards that are known; 1 without shards.", func() int64 { return int64(len(p.shards())) })
	gauge("shards_ready", "Shards that serve the proxy.", func() int64 { return p.countShards((*shard).ready) })
	gauge("nodes_known", "Addresses of nodes that are known.", func() int64 { return int64(p.status().Known) })
	gauge("nodes_answering", "Addresses that answer.", func() int64 { return int64(p.status().Answering) })
	gauge("fences_waiting", "Abandoned batches that later writes wait for.", p.shared.Cancellations.Standing)
	r.MustRegister(prometheus.CollectorFunc(p.collectClusters))
	gauge("clients", "Connections of applications.", p.clients.Load)
	gauge("shared_connections", "Connections to nodes that applications share.", p.sharedConns)
	gauge("buffer_bytes", "Size of the buffers that count against --max-memory-mb.", p.memory.Load)
	counter("clients_accepted", "Connections that were accepted.", &p.counts.accepted)
	counter("clients_rejected", "Connections that were over --max-clients.", &p.counts.rejected)
	counter("clients_evicted", "Connections that were closed to stay within --max-memory-mb.", &p.counts.evicted)
	counter("node_connections_lost", "Connections to nodes that broke or were given up.", &p.counts.losses)
	if p.api.Server != nil {
		opts := prometheus.CounterOpts{
			Name: "redoubt_proxy_http_messages_dropped_total", Help: "Messages that no event of the HTTP API could carry.",
		}
		r.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return float64(p.api.Dropped()) }))
	}
	c := &p.shared.Counters
	counter("batches", "Batches of protected writes that were sent.", &c.Batches)
	counter("batches_settled", "Batches whose fate a node was asked for, and told.", &c.Settled)
	counter("replies_recovered", "Commands that had run when their node was lost, and were not repeated.", &c.Recovered)
	counter("writes_unknown", "Commands whose fate was not found out.", &c.Unknown)
	counter("writes_unprotected", "Writes that were passed through, because the cluster could not protect them.", &c.Unprotected)
	counter("clients_unprotected", "Connections that were passed through, as after CLIENT REPLY or MONITOR.", &c.Opaque)
	counter("clients_dismissed", "Connections that a healthy node has closed, as CLIENT KILL does.", &c.Dismissed)
	counter("timeouts", "Times that a connection found no node that would serve it, or waited too long for a cancellation.", &c.GivenUp)
	counter("writes_hung_up", "Times that a client has hung up on an unanswered write.", &c.HungUp)
	counter("batches_fenced", "Abandoned batches that were closed.", &p.counts.cancelled)
	counter("batches_unfenced", "Abandoned batches that a node refused to close.", &p.counts.uncancelled)
	counter("dials_failed", "Connections to nodes that could not be opened.", &c.FailedDials)
	counter("commands_rerouted", "Times that a command was sent again, because its slot was moving.", &c.Rerouted)
	counter("node_connections_silent", "Connections to nodes that were given up because nothing arrived on them.", &c.Silent)
	counter("pipelines_slow", "Pipelines that wait at many changes of their shard; see --pipeline-order.", &c.Slow)
	counter("reads_confirmed", "Reads that took one round trip, because the proxy has asked the voters itself.", &c.ReadsConfirmed)
	counter("reads_repeated", "Reads that were sent again, because the voters did not confirm them in time.", &c.ReadsRepeated)
	counter("reads_left_to_leader", "Plain reads for which the proxy had no voters to ask.", &c.ReadsUnasked)
	counter("links_opened", "Links that were opened.", &c.LinksOpened)
	return r
}

var (
	clusterDesc   = prometheus.NewDesc("redoubt_proxy_cluster_info", "The cluster that is followed.", []string{"cluster"}, nil)
	strangersDesc = prometheus.NewDesc("redoubt_proxy_strangers", "Addresses at which another cluster answers.", nil, nil)
	strangerDesc  = prometheus.NewDesc("redoubt_proxy_stranger_info", "One of those addresses.", []string{"addr", "cluster"}, nil)
)

func (p *Proxy) collectClusters(metrics chan<- prometheus.Metric) {
	put := func(desc *prometheus.Desc, value int, labels ...string) {
		if m, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, float64(value), labels...); err == nil {
			metrics <- m
		}
	}
	status := p.status()
	put(clusterDesc, 1, status.Cluster)
	put(strangersDesc, len(status.Strangers))
	for addr, cluster := range status.Strangers {
		put(strangerDesc, 1, addr, cluster)
	}
}
