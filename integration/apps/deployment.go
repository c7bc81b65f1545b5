package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// deployment is a running application. It supervises the processes, and keeps the ledger of what they report.
type deployment struct {
	application
	*ledger
	t         testcluster.T
	tap       *tap
	processes []*process
	// oldJobs is the number of jobs that had been sent when expectProgress was last called.
	oldJobs int
}

// process is a producer or a worker.
type process struct {
	*testcluster.Process
	isProducer bool
	events     *bufio.Reader
	partial    string // the beginning of a line that is still being written
	// progressed is set once the process has sent or done a job since expectProgress.
	progressed bool
	// restarted is set if it has been restarted since then.
	restarted bool
}

func deploy(t testcluster.T, a application, dir string, via *tap) *deployment {
	d := &deployment{application: a, ledger: newLedger(), t: t, tap: via}
	d.redelivers = a.redelivery > 0
	d.start(dir, a.name+"-producer", a.producer).isProducer = true
	for i, command := range a.workers {
		d.start(dir, fmt.Sprintf("%s-worker%d", a.name, i+1), command)
	}
	return d
}

func (d *deployment) start(dir, name string, command []string) *process {
	path := filepath.Join(dir, name)
	events, err := os.Create(path + ".events")
	must(d.t, err)
	d.t.Cleanup(func() { _ = events.Close() })
	env := []string{
		"env", "APP_NAME=" + d.name, "APP_ADDR=" + d.tap.addr, "APP_EVENTS=" + events.Name(),
		fmt.Sprint("APP_LANES=", lanes), fmt.Sprint("APP_PAUSE_MS=", d.pause.Milliseconds()),
	}
	p := &process{
		Process: testcluster.Execute(d.t, name, path+".log", append(env, command...)...),
		events:  bufio.NewReader(events),
	}
	d.processes = append(d.processes, p)
	return p
}

// collect enters all that has happened since its last call into the ledger.
func (d *deployment) collect() {
	d.tap.moveTo(d.current)
	for _, p := range d.processes {
		for {
			text, err := p.events.ReadString('\n')
			p.partial += text
			if err == io.EOF {
				break
			}
			must(d.t, err)
			e := parseEvent(p.partial)
			p.partial = ""
			must(d.t, d.record(e))
			p.progressed = p.progressed || e.kind == d.proofOfProgress(p)
		}
	}
}

// proofOfProgress returns the event that shows that a process works.
func (d *deployment) proofOfProgress(p *process) string {
	// Socket.IO's only process is both producer and worker, and its calls cannot fail.
	doesJobs := !p.isProducer || (!d.isCounter && len(d.workers) == 0)
	if doesJobs {
		return "done"
	}
	return "ok"
}

// beginCell makes all that happens from now on count towards a new cell.
func (d *deployment) beginCell() *cell {
	d.collect()
	return d.turnPage(!d.isCounter)
}

// expectProgress forgets what the processes have achieved so far.
func (d *deployment) expectProgress() {
	d.collect()
	d.oldJobs = len(d.jobs)
	for _, p := range d.processes {
		p.progressed = false
		p.restarted = false
	}
}

// idle returns the processes that have not resumed their work since expectProgress. It restarts those that have exited.
func (d *deployment) idle() (idle []*process) {
	d.collect()
	for _, p := range d.processes {
		if !p.Running() {
			d.current.add(exits, p.Name+": "+lastError(p.Log()))
			d.restart(p)
		}
		waitsForReply := p.isProducer && d.hasOpenCall(d.oldJobs)
		if !p.progressed || waitsForReply {
			idle = append(idle, p)
		}
	}
	return idle
}

// restartHung replaces the processes that have not resumed their work.
func (d *deployment) restartHung() {
	for _, p := range d.idle() {
		if p.restarted {
			continue // A start can take long on a busy machine.
		}
		d.current.add(hangs, p.Name+": "+lastError(p.Log()))
		p.KillGroup()
		d.restart(p)
	}
}

func (d *deployment) restart(p *process) {
	d.collect()
	if p.isProducer {
		d.abandonCalls()
	}
	p.progressed = false
	p.restarted = true
	p.Relaunch()
}

// Node.js prints an error of ioredis as "SimpleError [ReplyError]: text".
var errorLine = regexp.MustCompile(`Error\]?: |quitting`)

// lastError returns the last line of a log that speaks of an error.
func lastError(log string) (last string) {
	for line := range strings.Lines(log) {
		if errorLine.MatchString(line) {
			last = strings.TrimSpace(line)
		}
	}
	return last
}

// finish waits for late jobs, and completes the cells. The last cell ended at the given time.
func (d *deployment) finish(server string, ended time.Time) {
	if d.isCounter {
		d.readCounters(server)
	} else {
		d.awaitLateJobs(ended.Add(d.redelivery))
	}
	d.close()
}

// awaitLateJobs waits until all jobs are done. After the deadline it gives up once newer jobs have overtaken the
// missing ones.
func (d *deployment) awaitLateJobs(deadline time.Time) {
	testcluster.Await(d.t, d.name+" has done its backlog", func() bool {
		overtaken := len(d.idle()) == 0 && d.newestDone > d.oldJobs+lanes
		return d.owed() == 0 || (overtaken && time.Now().After(deadline))
	})
}

func (d *deployment) readCounters(server string) {
	testcluster.Await(d.t, "the counters are read", func() bool {
		hash, err := testcluster.Ask(server, "HGETALL", d.name)
		for i := 0; i+1 < len(hash.Elems); i += 2 {
			count, err := strconv.Atoi(hash.Elems[i+1].Str)
			must(d.t, err)
			d.job(hash.Elems[i].Str).done = count
		}
		return err == nil
	})
}
