//go:build linux

package main

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// undo measures the two ways of taking back a mistake beside a running application, each on a cluster of its own.
func (b *bench) undo() {
	b.table = table{columns: []string{"s", "peak MiB of the command", "MiB of the leader before", "peak MiB of the leader"}}
	for _, keys := range b.keys {
		at := b.first()
		at.keys = keys
		for range b.rounds {
			b.scoped(func() { b.undoMistake("undo of a flush", at, (*system).flushAll) })
			b.scoped(func() { b.undoMistake("revert", at, (*system).spoilAll) })
		}
	}
}

// undoMistake fills a cluster and makes a mistake, which returns the command that takes it back.
func (b *bench) undoMistake(what string, at shape, mistake func(*system, shape) []string) {
	s := b.startRedoubt(b.nodes, "--archive-url", b.archiveFolder())
	s.fill(fillKeys, at)
	last := "key:" + strconv.Itoa(idBase+at.keys-1)
	want := s.cluster.Do("GET", last).Str
	args := mistake(s, at)
	archiving{system: s}.awaitArchived()
	leader := s.members()[:1]
	// This resets the peak, which would otherwise be that of the fill.
	b.must(os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", leader[0].Pid()), []byte("5"), 0))
	before := s.usage(leader)[0].resident
	took, peak := b.measureTool(append(args, "--yes", "--addr", leader[0].addr)...)
	if got, keys := s.cluster.Do("GET", last).Str, s.cluster.Do("DBSIZE").Int; got != want || keys < int64(at.keys) {
		b.Fatalf("after the %s there are %d keys, and %s is %q", what, keys, last, got)
	}
	b.table.add(fmt.Sprintf("%s, %d keys", what, at.keys), redoubt, took, peak, before, s.usage(leader)[0].peak)
}

func (s *system) flushAll(shape) []string {
	s.cluster.Do("FLUSHALL")
	return []string{"restore", "--before", "FLUSHALL", "--only-missing"}
}

// spoilAll changes each key with a command of its own.
func (s *system) spoilAll(at shape) []string {
	since := s.quietMoment()
	s.fill("SET key:{id} wrong", at)
	return []string{"revert", "--keys", "key:*", "--since", since, "--until", s.quietMoment()}
}

// quietMoment returns a time after all writes so far, and before all later ones.
func (s *system) quietMoment() string {
	const margin = 10 * time.Millisecond
	s.pause(margin)
	defer s.pause(margin)
	return archive.FormatTime(time.Now().UnixMilli())
}
