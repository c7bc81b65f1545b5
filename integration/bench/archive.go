//go:build linux

package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore/connect"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
)

// archiving is a cluster with an archive in an S3 server, which runs in this process.
type archiving struct {
	*system
	bucket *s3test.Server
	reader archive.Reader
}

func (b *bench) startBucket() *s3test.Server {
	for _, v := range s3test.Env() { // The nodes inherit it.
		name, value, _ := strings.Cut(v, "=")
		b.must(os.Setenv(name, value))
	}
	bucket := s3test.NewServer()
	b.Cleanup(bucket.Close)
	return bucket
}

func (b *bench) startArchiving(flags ...string) archiving {
	bucket := b.startBucket()
	store, err := connect.Open(bucket.URL("bench"))
	b.must(err)
	s := b.startRedoubt(b.nodes, append(flags, "--archive-url", bucket.URL("bench"))...)
	return archiving{s, bucket, archive.Reader{Store: store}}
}

func (b *bench) must(err error) {
	if err != nil {
		b.Fatal(err)
	}
}

// archive measures what the archive costs, how fast it replays, and what it lacks after a disaster.
func (b *bench) archive() {
	b.table = table{ratios: 2, columns: append(loadColumns[:len(loadColumns):len(loadColumns)], "figure")}
	b.scoped(func() {
		with, without := b.startArchiving(), b.startCluster("Redoubt without an archive", b.redoubtOptions(b.nodes))
		set := workload{name: "SET", commands: fillKeys, fill: fillKeys}
		for range b.rounds {
			for _, at := range b.shapes(set, b.sizes[0], b.keys[0]) {
				with.measure(set, at)
				without.measure(set, at)
			}
		}
		for range b.rounds {
			with.replay(set)
		}
	})
	b.scoped(func() {
		a := b.startArchiving("--compare-interval", "1") // Each check is an entry that must not be uploaded.
		a.awaitArchived()
		before := a.bucket.Requests()
		a.pause(b.rest)
		a.figure(fmt.Sprintf("requests in %v without writes", b.rest), float64(a.bucket.Requests()-before))
	})
	worst := 0.0
	for range b.rounds {
		b.scoped(func() { worst = max(worst, b.startArchiving().destroy()) })
	}
	b.figure("the same, at worst", worst)
}

func (b *bench) figure(what string, value float64) {
	values := make([]float64, len(loadColumns), len(loadColumns)+1)
	for i := range values {
		values[i] = math.NaN()
	}
	b.table.add(what, redoubt, append(values, value)...)
}

// awaitArchived makes a write, and returns the last index once the archive has that.
func (a archiving) awaitArchived() uint64 {
	a.cluster.Do("SET", settleKey, "1")
	lead := a.cluster.Leader()
	index := lead.InfoInt("raft", "raft_applied_index")
	a.cluster.Do("SET", settleKey, "1")
	a.cluster.Await("the archive has all writes", func() bool {
		return lead.InfoInt("archive", "archive_to_index") > index
	})
	return index
}

func (a archiving) timeline() *archive.Timeline {
	all, err := archive.Load(a.ctx, a.reader.Store)
	a.must(err)
	return all.Clusters[0].Shards[0].Timelines[0]
}

// replay compares the rate at which the cluster takes unpipelined writes with that at which they are replayed.
func (a archiving) replay(w workload) {
	at := a.first()
	at.pipeline = 1
	from := a.awaitArchived()
	got, err := a.sample(w, at)
	a.must(err)
	to := a.awaitArchived()
	p, err := a.reader.Play(a.ctx, a.timeline(), archive.Through(from), archive.Options{})
	a.must(err)
	defer p.Close()
	a.must(p.Run(archive.Through(from)))
	begin := time.Now()
	a.must(p.Run(archive.Through(to)))
	rate := float64(got.ops.Load()) / time.Since(begin).Seconds()
	a.figure("SETs replayed a second", rate)
	a.figure("the same, as a multiple of the cluster's rate", rate/got.rate())
}

// destroy ends all nodes under load, and returns how many milliseconds of writes a replay then lacks.
func (a archiving) destroy() float64 {
	load := a.cluster.StartLoad(testcluster.LoadOptions{Writers: a.conns[0]})
	a.pause(a.cell + rand.N(time.Second))
	a.cluster.KillAll()
	end := time.Now()
	load.Stop()
	for _, n := range a.cluster.Nodes {
		a.must(os.RemoveAll(n.Dir))
	}
	_, at, err := a.reader.Replay(a.ctx, a.timeline(), archive.Target{}, archive.Options{})
	a.must(err)
	lacks := float64(end.UnixMilli() - at.Time)
	a.figure("ms of writes that are missing after all nodes and disks are destroyed", lacks)
	return lacks
}
