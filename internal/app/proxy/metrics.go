package proxy

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

const metricPrefix = "redoubt_proxy_"

// Metric is a gauge, or a counter if its name ends in _total.
type Metric struct {
	Name, Help string
	Labels     []string
	kind       prometheus.ValueType
	collect    func(*Proxy, putSample)
}

type putSample func(value int64, labels ...string)

// Metrics is the table from which /metrics and its reference page are made. It must not be changed.
var Metrics = []Metric{
	gauge("ready", "1 if a node with a leader serves the proxy, and no cancellation is overdue",
		func(p *Proxy) int64 { return oneIf(p.Ready()) }),
	gauge("protected", "1 if the cluster can tell what became of a write",
		func(p *Proxy) int64 { return oneIf(p.Protected()) }),
	gauge("leader_reachable", "1 if the leader of each shard answers the proxy",
		func(p *Proxy) int64 { return oneIf(p.status().Led) }),
	gauge("shards", "shards that are known; 1 without shards",
		func(p *Proxy) int64 { return int64(len(p.shards())) }),
	gauge("shards_ready", "shards that serve the proxy",
		func(p *Proxy) int64 { return p.countShards((*shard).ready) }),
	gauge("nodes_known", "addresses of nodes that are known",
		func(p *Proxy) int64 { return int64(p.status().Known) }),
	gauge("nodes_answering", "addresses that answer",
		func(p *Proxy) int64 { return int64(p.status().Answering) }),
	gauge("fences_waiting", "abandoned batches that later writes wait for",
		func(p *Proxy) int64 { return p.shared.Cancellations.Standing() }),
	{
		Name: metricPrefix + "cluster_info", Help: "the cluster that is followed", Labels: []string{"cluster"},
		kind: prometheus.GaugeValue, collect: func(p *Proxy, put putSample) { put(1, p.status().Cluster) },
	},
	gauge("strangers", "addresses at which another cluster answers",
		func(p *Proxy) int64 { return int64(len(p.status().Strangers)) }),
	{
		Name: metricPrefix + "stranger_info", Help: "one of those addresses", Labels: []string{"addr", "cluster"},
		kind: prometheus.GaugeValue, collect: (*Proxy).collectStrangers,
	},
	gauge("clients", "connections of applications",
		func(p *Proxy) int64 { return p.clients.Load() }),
	gauge("shared_connections", "connections to nodes that applications share",
		func(p *Proxy) int64 { return p.sharedConns() }),
	gauge("buffer_bytes", "size of the buffers that count against --max-memory-mb",
		func(p *Proxy) int64 { return p.memory.Load() }),
	counter("clients_accepted_total", "connections that were accepted",
		func(p *Proxy) int64 { return p.counts.accepted.Load() }),
	counter("clients_rejected_total", "connections that were over --max-clients",
		func(p *Proxy) int64 { return p.counts.rejected.Load() }),
	counter("clients_evicted_total", "connections that were closed to stay within --max-memory-mb",
		func(p *Proxy) int64 { return p.counts.evicted.Load() }),
	counter("node_connections_lost_total", "connections to nodes that broke or were given up",
		func(p *Proxy) int64 { return p.counts.losses.Load() }),
	counter("batches_total", "batches of protected writes that were sent",
		func(p *Proxy) int64 { return p.shared.Counters.Batches.Load() }),
	counter("batches_settled_total", "batches whose fate a node was asked for, and told",
		func(p *Proxy) int64 { return p.shared.Counters.Settled.Load() }),
	counter("replies_recovered_total", "commands that had run when their node was lost, and were not repeated",
		func(p *Proxy) int64 { return p.shared.Counters.Recovered.Load() }),
	counter("writes_repeated_total", "writes that were not run, because they repeat one whose client has hung up",
		func(p *Proxy) int64 { return p.shared.Counters.Repeated.Load() }),
	counter("writes_unknown_total", "commands whose fate was not found out",
		func(p *Proxy) int64 { return p.shared.Counters.Unknown.Load() }),
	counter("writes_unprotected_total", "writes that were passed through, because the cluster could not protect them",
		func(p *Proxy) int64 { return p.shared.Counters.Unprotected.Load() }),
	counter("clients_unprotected_total", "connections that were passed through, as after CLIENT REPLY or MONITOR",
		func(p *Proxy) int64 { return p.shared.Counters.Opaque.Load() }),
	counter("clients_dismissed_total", "connections that a healthy node has closed, as CLIENT KILL does",
		func(p *Proxy) int64 { return p.shared.Counters.Dismissed.Load() }),
	counter("subscribers_resumed_total", "times that a subscriber has gone on at a new connection without missing a message",
		func(p *Proxy) int64 { return p.shared.Counters.Resumed.Load() }),
	counter("subscribers_lost_total", "subscribers that were closed, because no node could give them what they had missed",
		func(p *Proxy) int64 { return p.shared.Counters.NotResumed.Load() }),
	counter("timeouts_total", "times that a connection found no node that would serve it, or waited too long for a cancellation",
		func(p *Proxy) int64 { return p.shared.Counters.GivenUp.Load() }),
	counter("writes_hung_up_total", "times that a client has hung up on an unanswered write",
		func(p *Proxy) int64 { return p.shared.Counters.HungUp.Load() }),
	counter("batches_fenced_total", "abandoned batches that were closed",
		func(p *Proxy) int64 { return p.counts.cancelled.Load() }),
	counter("batches_unfenced_total", "abandoned batches that a node refused to close",
		func(p *Proxy) int64 { return p.counts.uncancelled.Load() }),
	counter("dials_failed_total", "connections to nodes that could not be opened",
		func(p *Proxy) int64 { return p.shared.Counters.FailedDials.Load() }),
	counter("commands_rerouted_total", "times that a command was sent again, because its slot was moving",
		func(p *Proxy) int64 { return p.shared.Counters.Rerouted.Load() }),
	counter("node_connections_silent_total", "connections to nodes that were given up because nothing arrived on them",
		func(p *Proxy) int64 { return p.shared.Counters.Silent.Load() }),
	counter("pipelines_slow_total", "pipelines that wait at many changes of their shard; see --pipeline-order",
		func(p *Proxy) int64 { return p.shared.Counters.Slow.Load() }),
	counter("reads_confirmed_total", "reads that took one round trip, because the proxy has asked the voters itself",
		func(p *Proxy) int64 { return p.shared.Counters.ReadsConfirmed.Load() }),
	counter("reads_repeated_total", "reads that were sent again, because the voters did not confirm them in time",
		func(p *Proxy) int64 { return p.shared.Counters.ReadsRepeated.Load() }),
	counter("reads_left_to_leader_total", "plain reads for which the proxy had no voters to ask",
		func(p *Proxy) int64 { return p.shared.Counters.ReadsUnasked.Load() }),
	counter("short_way_commands_total", "commands that went to a follower next to the proxy, instead of the distant leader",
		func(p *Proxy) int64 { return p.shared.Counters.ShortWay.Load() }),
	counter("links_opened_total", "links that were opened",
		func(p *Proxy) int64 { return p.shared.Counters.LinksOpened.Load() }),
	{
		Name: metricPrefix + "http_messages_dropped_total", Help: "messages that no event of the HTTP API could carry",
		kind: prometheus.CounterValue, collect: (*Proxy).collectDropped,
	},
}

func gauge(name, help string, value func(*Proxy) int64) Metric {
	collect := func(p *Proxy, put putSample) { put(value(p)) }
	return Metric{Name: metricPrefix + name, Help: help, kind: prometheus.GaugeValue, collect: collect}
}

func counter(name, help string, value func(*Proxy) int64) Metric {
	m := gauge(name, help, value)
	m.kind = prometheus.CounterValue
	return m
}

func oneIf(holds bool) int64 {
	if holds {
		return 1
	}
	return 0
}

func (p *Proxy) collectStrangers(put putSample) {
	for addr, cluster := range p.status().Strangers {
		put(1, addr, cluster)
	}
}

func (p *Proxy) collectDropped(put putSample) {
	if p.api.Server != nil {
		put(p.api.Dropped())
	}
}

func (p *Proxy) metrics() *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	r.MustRegister(prometheus.CollectorFunc(p.collect))
	return r
}

func (p *Proxy) collect(samples chan<- prometheus.Metric) {
	for _, m := range Metrics {
		desc := prometheus.NewDesc(m.Name, m.Help, m.Labels, nil)
		m.collect(p, func(value int64, labels ...string) {
			// A label that is not valid UTF-8 must not fail the whole scrape.
			if sample, err := prometheus.NewConstMetric(desc, m.kind, float64(value), labels...); err == nil {
				samples <- sample
			}
		})
	}
}
