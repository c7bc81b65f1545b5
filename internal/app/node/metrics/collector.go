package metrics

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
	"github.com/redoubtdb/redoubt/resp/info"
)

// Sources supplies the values. Its functions must be safe for concurrent use.
type Sources struct {
	Clients  func() info.Stats
	Status   func() cluster.NodeStatus
	Node     func() cluster.Stats
	Replicas func() []cluster.Replica
	Compared func() cluster.CheckResult
	Disk     func() []storage.Timing
	Zones    func() []cluster.ZoneStatus
	Indexes  func() command.IndexStats
	Feeds    func() []changefeed.Status
	Links    func() link.Stats
	Scripts  func() []scriptlimit.Stopped
	// Settings returns the values on which the nodes should agree, by name. It has no secret.
	Settings func() map[string]string
	// WriteRefusal returns why the node leads but refuses ordinary writes, or "".
	WriteRefusal func() string
	// Ready reports that the node serves clients.
	Ready func() bool
	// Drained reports that an operator has drained the node.
	Drained func() bool
	// Shard and RoutingTable return nil in a cluster without other shards.
	Shard        func() *slots.State
	RoutingTable func() *slots.RoutingTable
}

// snapshot holds the values for one scrape.
type snapshot struct {
	clients  info.Stats
	status   cluster.NodeStatus
	node     cluster.Stats
	replicas []cluster.Replica
	compared cluster.CheckResult
	disk     []storage.Timing
	ready    bool
	refusal  string
	shard    *slots.State
	table    *slots.RoutingTable
	zones    []cluster.ZoneStatus
	indexes  command.IndexStats
	feeds    []changefeed.Status
	links    link.Stats
	scripts  []scriptlimit.Stopped
	settings map[string]string
	drained  bool
}

func (s *Sources) read() *snapshot {
	return &snapshot{
		s.Clients(), s.Status(), s.Node(), s.Replicas(), s.Compared(), s.Disk(), s.Ready(), s.WriteRefusal(), s.Shard(), s.RoutingTable(),
		s.Zones(), s.Indexes(), s.Feeds(), s.Links(), s.Scripts(), s.Settings(), s.Drained(),
	}
}

var (
	nodeFamilies = slices.Concat(families, searchFamilies, feedFamilies, archiveFamilies, zoneFamilies, linkFamilies, settingFamilies)
	allFamilies  = slices.Concat(nodeFamilies, shardFamilies)
)

// exported returns the metrics that apply to the node, and the labels that all of them get. Node ids repeat between
// shards, so queries need the shard to group by. Its id is abbreviated as on the command line.
func (p *snapshot) exported() ([]family, prometheus.Labels) {
	if p.shard == nil || p.table == nil {
		return nodeFamilies, nil
	}
	labels := prometheus.Labels{"shard": fmt.Sprintf("%.8s", p.shard.Shard)}
	if p.shard.Removed { // What it knows about the slots is no longer kept up to date.
		return nodeFamilies, labels
	}
	return allFamilies, labels
}

// family is one metric: a line of the table in table.go.
type family struct {
	Name, Help string
	Type       Type
	Labels     []string
	// write emits each value with its label values. Histograms use histogram instead.
	write     func(p *snapshot, put func(v float64, labels ...string))
	histogram func(p *snapshot, put func(count uint64, sum float64, buckets map[float64]uint64, labels ...string))
}

// Type is a metric's type, by Prometheus's name.
type Type string

// The types.
const (
	Gauge     Type = "gauge"
	Counter   Type = "counter"
	Histogram Type = "histogram"
)

// collector implements prometheus.Collector for families.
type collector struct{ from Sources }

// Describe implements prometheus.Collector. It sends nothing, because the labels change when a cluster becomes a shard.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	p := c.from.read()
	exported, common := p.exported()
	for _, f := range exported {
		desc := prometheus.NewDesc(f.Name, f.Help, f.Labels, common)
		if f.Type == Histogram {
			f.histogram(p, func(count uint64, sum float64, buckets map[float64]uint64, labels ...string) {
				ch <- prometheus.MustNewConstHistogram(desc, count, sum, buckets, sanitizeLabels(labels)...)
			})
			continue
		}
		kind := prometheus.GaugeValue
		if f.Type == Counter {
			kind = prometheus.CounterValue
		}
		f.write(p, func(v float64, labels ...string) {
			ch <- prometheus.MustNewConstMetric(desc, kind, v, sanitizeLabels(labels)...)
		})
	}
}

// sanitizeLabels quotes label values that are not valid UTF-8, since a single one would fail the whole scrape. Values
// that start with a quote are quoted too, so that distinct values stay distinct.
func sanitizeLabels(labels []string) []string {
	for i, l := range labels {
		if !utf8.ValidString(l) || strings.HasPrefix(l, `"`) {
			labels[i] = strconv.Quote(l)
		}
	}
	return labels
}
