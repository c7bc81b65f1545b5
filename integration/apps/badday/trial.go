package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const (
	// patience is how long a remedy may make no progress. It outlasts the longest script.
	patience     = 3 * time.Minute
	pollInterval = 100 * time.Millisecond
	// repeatsMax is how often a program is started again after an error that left its outcome open.
	repeatsMax = 3
)

var (
	openOutcome = regexp.MustCompile(`UNKNOWN|TimeoutError`)
	errorLine   = regexp.MustCompile(`(?m)^.*(OOM|ERR|UNKNOWN|Error).*$`)
)

// trial is one remedy on one server.
type trial struct {
	remedy
	server
	o options
}

// pileUp creates the backlog and makes the memory full. It returns the size of the backlog.
func (tr trial) pileUp(m model) (bytes int) {
	before := tr.memory("used_memory")
	m.clone(tr.client, tr.o.jobs, tr.idLength)
	testcluster.Await(tr.t, "the backlog is complete", func() bool { return tr.count(tr.state) == tr.o.jobs })
	bytes = tr.memory("used_memory") - before
	tr.exhaust(bytes)
	testcluster.Await(tr.t, "the memory is full", tr.isFull)
	return bytes
}

func (tr trial) count(state string) int {
	key, known := tr.keys[state]
	switch {
	case !known:
		return 0
	case state == "waiting":
		return int(tr.do("LLEN", key).Int)
	default:
		return int(tr.do("ZCARD", key).Int)
	}
}

// recovery says what a remedy has needed.
type recovery struct {
	took    time.Duration
	repeats int
}

func (r recovery) String() string {
	return fmt.Sprintf("recovered in %.1f s with %d repeats", r.took.Seconds(), r.repeats)
}

// applyRemedy runs the remedy until it has reached its goal, has given up, or has stalled.
func (tr trial) applyRemedy() (r recovery, err error) {
	began := time.Now()
	programs := make([]*testcluster.Process, tr.processes)
	for i := range programs {
		programs[i] = tr.launch(tr.action)
	}
	defer killAll(programs)
	var previous progress
	for advanced := began; time.Since(advanced) < patience; time.Sleep(pollInterval) {
		// This comes first, so that the counts include all that an ended program has done.
		ended := slices.IndexFunc(programs, func(p *testcluster.Process) bool { return !p.Running() })
		now := tr.observe(programs)
		if tr.goal.reached(now, tr.o) {
			r.took = time.Since(began)
			return r, nil
		}
		if now != previous {
			previous = now
			advanced = time.Now()
		}
		if ended < 0 {
			continue
		}
		if !openOutcome.MatchString(programs[ended].Log()) || r.repeats == repeatsMax {
			return r, fmt.Errorf("it has ended at %+v: %s", now, lastError(programs[ended]))
		}
		r.repeats++
		programs[ended] = tr.launch(tr.action)
	}
	return r, fmt.Errorf("it has stalled at %+v: %s", previous, lastError(programs[0]))
}

func (tr trial) observe(programs []*testcluster.Process) progress {
	now := progress{backlog: tr.count(tr.state), waiting: tr.count("waiting"), failed: tr.count("failed")}
	for _, p := range programs {
		now.done += strings.Count(p.Log(), "job done")
	}
	return now
}

// checkService checks that the library can add a job again.
func (tr trial) checkService() {
	if !tr.goal.freesMemory() {
		tr.makeRoom()
	}
	tr.awaitRoom()
	tr.addJob("waiting")
}

func (tr trial) awaitRoom() {
	testcluster.Await(tr.t, "writes are accepted again", func() bool { return !tr.try("SET", "probe", "1").IsError() })
}

func (tr trial) addJob(state string) {
	p := tr.launch("add-" + state)
	testcluster.AwaitWithin(tr.t, patience, "a job is added", func() bool { return !p.Running() })
	if p.Wait().Code != 0 {
		tr.t.Fatalf("no job could be added: %s", lastError(p))
	}
}

func (tr trial) launch(action string) *testcluster.Process {
	return testcluster.Execute(tr.t, action, filepath.Join(tr.t.TempDir(), "log"),
		"env", "APP_URL="+tr.url, "APP_CA="+tr.caFile, "APP_JOB="+modelID, fmt.Sprint("APP_KEEP=", keptJobs),
		"PYTHONDONTWRITEBYTECODE=1", tr.interpreter, tr.program, action)
}

func killAll(programs []*testcluster.Process) {
	for _, p := range programs {
		if p.Running() {
			p.KillGroup()
		}
	}
}

func lastError(p *testcluster.Process) string {
	lines := errorLine.FindAllString(p.Log(), -1)
	if len(lines) == 0 {
		return "it has printed no error"
	}
	return lines[len(lines)-1]
}
