package metrics

import (
	"maps"
	"math"
	"strings"
	"sync"
	"sync/atomic"

	gometrics "github.com/armon/go-metrics"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// RaftSink is a go-metrics sink that exports hashicorp/raft's metrics to Prometheus under the same names. Raft calls it
// several times per entry, so a known series costs only a map lookup and an addition, with no allocation.
//
// Without the hashicorpmetrics build tag, raft uses the library under its old name, armon/go-metrics.
type RaftSink struct {
	known atomic.Pointer[map[string]*raftSeries] // copied on write under mu
	mu    sync.Mutex
}

// raftSeries is the series for one name and peer. A gauge keeps its value in sum.
type raftSeries struct {
	desc  *prometheus.Desc
	peer  []string // the label's value, if it has one
	kind  Type
	sum   atomic.Uint64 // a float64's bits
	count atomic.Uint64
}

const (
	raftSeriesMax   = 1024 // further series are dropped
	raftNameBytes   = 128  // longer names are dropped; raft has none
	raftSamples     = Type("summary")
	raftPeerLabel   = "peer_id"
	raftSamplesHelp = "metric from hashicorp/raft; times are in milliseconds"
)

// InstallRaftSink installs the process-wide go-metrics sink. Call it before opening the node, or early events such as
// the first election are missed.
func InstallRaftSink() (*RaftSink, error) {
	s := newRaftSink()
	c := gometrics.DefaultConfig("")
	c.EnableHostname, c.EnableRuntimeMetrics = false, false
	_, err := gometrics.NewGlobal(c, s)
	return s, err
}

func newRaftSink() *RaftSink {
	s := &RaftSink{}
	s.known.Store(&map[string]*raftSeries{})
	return s
}

func (s *RaftSink) series(kind Type, key []string, labels []gometrics.Label) *raftSeries {
	var buf [raftNameBytes]byte
	name := buf[:0]
	for _, part := range key {
		name = append(append(name, '_'), part...)
	}
	named, peer := len(name), ""
	for _, l := range labels {
		if l.Name == raftPeerLabel {
			peer = serverid.Name(l.Value)
			name = append(append(name, '/'), peer...)
		}
	}
	if found := (*s.known.Load())[string(name)]; found != nil {
		return found
	}
	return s.addSeries(kind, string(name), named, peer)
}

func (s *RaftSink) addSeries(kind Type, full string, named int, peer string) *raftSeries {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := *s.known.Load()
	if found := before[full]; found != nil || len(before) >= raftSeriesMax || len(full) > raftNameBytes {
		return found
	}
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, full[1:named])
	out := &raftSeries{kind: kind}
	var labels []string
	if named < len(full) {
		labels, out.peer = []string{raftPeerLabel}, sanitizeLabels([]string{peer})
	}
	out.desc = prometheus.NewDesc(name, raftSamplesHelp, labels, nil)
	after := maps.Clone(before)
	after[full] = out
	s.known.Store(&after)
	return out
}

func (r *raftSeries) add(v float32) {
	if r == nil {
		return
	}
	r.count.Add(1)
	for {
		old := r.sum.Load()
		if r.sum.CompareAndSwap(old, math.Float64bits(math.Float64frombits(old)+float64(v))) {
			return
		}
	}
}

// SetGauge implements MetricSink.
func (s *RaftSink) SetGauge(key []string, v float32) { s.SetGaugeWithLabels(key, v, nil) }

// SetGaugeWithLabels implements MetricSink.
func (s *RaftSink) SetGaugeWithLabels(key []string, v float32, labels []gometrics.Label) {
	if r := s.series(Gauge, key, labels); r != nil {
		r.sum.Store(math.Float64bits(float64(v)))
	}
}

// EmitKey implements MetricSink; raft does not use it.
func (s *RaftSink) EmitKey([]string, float32) {}

// IncrCounter implements MetricSink.
func (s *RaftSink) IncrCounter(key []string, v float32) { s.IncrCounterWithLabels(key, v, nil) }

// IncrCounterWithLabels implements MetricSink.
func (s *RaftSink) IncrCounterWithLabels(key []string, v float32, labels []gometrics.Label) {
	s.series(Counter, key, labels).add(v)
}

// AddSample implements MetricSink.
func (s *RaftSink) AddSample(key []string, v float32) { s.AddSampleWithLabels(key, v, nil) }

// AddSampleWithLabels implements MetricSink.
func (s *RaftSink) AddSampleWithLabels(key []string, v float32, labels []gometrics.Label) {
	if len(key) == 3 && key[1] == "replication" && key[2] == "heartbeat" {
		return // Package cluster measures this itself, without the time for which it holds a heartbeat back.
	}
	s.series(raftSamples, key, labels).add(v)
}

// Describe implements prometheus.Collector. It sends nothing, because the names are not known in advance.
func (s *RaftSink) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *RaftSink) Collect(ch chan<- prometheus.Metric) {
	for _, r := range *s.known.Load() {
		sum := math.Float64frombits(r.sum.Load())
		switch r.kind {
		case raftSamples:
			ch <- prometheus.MustNewConstSummary(r.desc, r.count.Load(), sum, nil, r.peer...)
		case Counter:
			ch <- prometheus.MustNewConstMetric(r.desc, prometheus.CounterValue, sum, r.peer...)
		default:
			ch <- prometheus.MustNewConstMetric(r.desc, prometheus.GaugeValue, sum, r.peer...)
		}
	}
}
