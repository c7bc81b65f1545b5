package main

import (
	"fmt"
	"strconv"
	"strings"
)

// measure is something that an application can suffer.
type measure string

const (
	exits     measure = "exit"      // a worker or producer has ended
	hangs     measure = "hang"      // it runs, but does not resume its work
	replies   measure = "error"     // an error reply, whether or not the library shows it
	popErrors measure = "pop-error" // an error reply to a blocking pop, which is not counted among the others
	failures  measure = "failed"    // a call has raised an error
	lost      measure = "lost"      // a job whose call succeeded was never done
	doubled   measure = "twice"     // a job was done more than once
	miscounts measure = "miscount"  // see the event of that name
)

var measures = []measure{exits, hangs, replies, popErrors, failures, lost, doubled, miscounts}

// cell is what one application has suffered in one fault.
type cell struct {
	// Seen describes each occurrence.
	Seen map[measure][]string
	// Calls counts the calls that succeeded, and SlowestMillis is the duration of the slowest.
	Calls, SlowestMillis int
}

func newCell() *cell { return &cell{Seen: map[measure][]string{}} }

func (c *cell) add(m measure, descriptions ...string) { c.Seen[m] = append(c.Seen[m], descriptions...) }

// job is the fate of one call.
type job struct {
	cell         *cell // in which it was last under way
	repeatedIn   *cell // in which its library had the last occasion to send or run it again
	number       int   // counts the application's jobs, from 1
	returned     bool
	acknowledged bool
	done         int
	remark       string // is added to the description if the job was doubled
}

// ledger turns the events of one application into cells.
type ledger struct {
	current *cell
	jobs    map[string]*job
	// newestDone is the highest number of a job that is done. Queues are first in, first out, so the older jobs have
	// left theirs.
	newestDone int
	// redelivers is set if the library runs a job again without an event that says so.
	redelivers bool
}

func newLedger() *ledger { return &ledger{current: newCell(), jobs: map[string]*job{}} }

// job returns a job, which belongs to the current cell if it is new. Each process has its own file of events, so the
// worker's may be read first.
func (l *ledger) job(name string) *job {
	if l.jobs[name] == nil {
		l.jobs[name] = &job{cell: l.current, repeatedIn: l.current, number: len(l.jobs) + 1}
	}
	return l.jobs[name]
}

// event is a line that a program has reported.
type event struct{ kind, subject, text string }

func parseEvent(line string) event {
	kind, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
	subject, text, _ := strings.Cut(rest, " ")
	return event{kind, subject, text}
}

func (l *ledger) record(e event) error {
	switch e.kind {
	case "send":
		l.job(e.subject)
	case "ok":
		millis, err := strconv.Atoi(e.text)
		if err != nil {
			return err
		}
		j := l.job(e.subject)
		j.returned = true
		j.acknowledged = true
		j.cell.Calls++
		j.cell.SlowestMillis = max(j.cell.SlowestMillis, millis)
	case "fail":
		j := l.job(e.subject)
		j.returned = true
		j.cell.add(failures, e.text)
	case "done":
		j := l.job(e.subject)
		j.done++
		l.newestDone = max(l.newestDone, j.number)
	case "unacked":
		j := l.job(e.subject)
		j.repeatedIn = l.current // The job may have been done in an earlier cell, but this one's fault has met its end.
		j.remark = ", unacked after " + e.text
	case "miscount":
		l.current.add(miscounts, e.subject+" "+e.text)
	default:
		return fmt.Errorf("unknown event %v", e)
	}
	return nil
}

// turnPage begins a new cell. The jobs that are still under way move to it, since its fault is the one that meets them.
// If the jobs have no queue, they are under way until their calls return.
func (l *ledger) turnPage(queued bool) *cell {
	next := newCell()
	for _, j := range l.jobs {
		inQueue := queued && j.acknowledged && j.number > l.newestDone
		if inQueue || !j.returned {
			j.cell = next
		}
		// A job that its call has doubled may wait behind a backlog through several later faults.
		if !j.returned || inQueue && l.redelivers {
			j.repeatedIn = next
		}
	}
	l.current = next
	return next
}

// abandonCalls notes that the producer has ended, so that its open calls will never return.
func (l *ledger) abandonCalls() {
	for _, j := range l.jobs {
		j.returned = true
	}
}

// hasOpenCall reports whether the call for a job with at most this number has not returned.
func (l *ledger) hasOpenCall(upTo int) bool {
	for _, j := range l.jobs {
		if j.number <= upTo && !j.returned {
			return true
		}
	}
	return false
}

// owed counts the jobs of earlier cells that were acknowledged and are not done yet.
func (l *ledger) owed() (count int) {
	for _, j := range l.jobs {
		if j.cell != l.current && j.acknowledged && j.done == 0 {
			count++
		}
	}
	return count
}

// close enters the lost and the doubled jobs into their cells.
func (l *ledger) close() {
	for name, j := range l.jobs {
		if j.acknowledged && j.done == 0 {
			j.cell.add(lost, name)
		}
		if j.done > 1 {
			j.repeatedIn.add(doubled, fmt.Sprintf("%s, %d times%s", name, j.done, j.remark))
		}
	}
}
