package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

// job is one run. The ledger knows it by the command that makes it.
type job struct {
	command string
	run     func(context.Context) (output string, err error)
	// sequel is set in place of run if the job stands for the sequels of its command, and makes one of them.
	sequel func(line string) job
}

// proof is a row of jobs in a fixed order.
type proof struct {
	name  string
	share float64 // of the time
	// aloneFor, if set, is about how long each job needs the whole machine.
	aloneFor time.Duration
	// round returns the jobs of a round, counted from 1, or none after the last.
	round func(ctx context.Context, number uint64) ([]job, error)

	begun uint64 // rounds
	queue []job
}

// piece runs the jobs that its ledger lacks.
type piece struct {
	ledger *ledger
	out    io.Writer
	commit string
	cores  int
	// It takes the jobs of one part, counted from 1, and leaves the others to pieces that run beside it.
	part, parts uint64
	// end, unless it is zero, is when the last job may begin.
	end time.Time

	running sync.WaitGroup
	failed  atomic.Bool
}

var errFailed = errors.New("a run has failed")

func (p *piece) run(ctx context.Context, proofs []*proof) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	busy := make(chan struct{}, p.cores)
	for ctx.Err() == nil {
		busy <- struct{}{}
		pr, j, err := p.choose(ctx, proofs)
		if err != nil {
			abort(err)
		}
		if pr == nil {
			break
		}
		perform := func() {
			if err := p.perform(ctx, pr, j); err != nil {
				abort(err)
			}
			<-busy
		}
		if pr.aloneFor == 0 {
			p.running.Go(perform)
			continue
		}
		p.running.Wait()
		perform()
	}
	p.running.Wait()
	if p.failed.Load() {
		abort(errFailed)
	}
	return context.Cause(ctx)
}

// choose returns the next job of the proof that is furthest behind its share, or no proof if no job fits any more.
func (p *piece) choose(ctx context.Context, proofs []*proof) (*proof, job, error) {
	// A long job counts in advance, so that a new soak begins with the short ones.
	used := func(pr *proof) float64 { return (p.ledger.total(pr.name).Seconds + pr.aloneFor.Seconds()) / pr.share }
	slices.SortStableFunc(proofs, func(a, b *proof) int { return cmp.Compare(used(a), used(b)) })
	for _, pr := range proofs {
		if !p.end.IsZero() && time.Until(p.end) <= pr.aloneFor {
			continue
		}
		j, err := p.next(ctx, pr)
		if err != nil {
			return nil, j, err
		}
		if j.run != nil {
			return pr, j, nil
		}
	}
	return nil, job{}, nil
}

// next returns the zero job after the last one.
func (p *piece) next(ctx context.Context, pr *proof) (job, error) {
	for {
		for len(pr.queue) == 0 {
			pr.begun++
			jobs, err := pr.round(ctx, pr.begun)
			if len(jobs) == 0 {
				return job{}, err
			}
			pr.queue = slices.DeleteFunc(jobs, func(j job) bool { return replay.Draw("part", j.command)%p.parts != p.part-1 })
		}
		j := pr.queue[0]
		pr.queue = pr.queue[1:]
		if j.sequel != nil {
			pr.queue = slices.Insert(pr.queue, 0, p.sequelsOf(j)...)
		} else if _, done := p.ledger.find(j.command); !done {
			return j, nil
		}
	}
}

func (p *piece) sequelsOf(j job) (sequels []job) {
	if _, done := p.ledger.find(j.command); !done {
		p.running.Wait()
	}
	r, _ := p.ledger.find(j.command)
	for _, line := range r.Sequels {
		sequels = append(sequels, j.sequel(line))
	}
	return sequels
}

// interruptDelay is how much earlier than this process a job may get the signal of a terminal.
const interruptDelay = 200 * time.Millisecond

// perform runs a job and records it, unless it was interrupted.
func (p *piece) perform(ctx context.Context, pr *proof, j job) error {
	began := time.Now()
	output, err := j.run(ctx)
	if err != nil {
		output += fmt.Sprintln(err)
		time.Sleep(interruptDelay)
	}
	if ctx.Err() != nil {
		return nil
	}
	r := result{
		Proof: pr.name, Command: j.command, Commit: p.commit, counts: countsOf(output, err),
		Fingerprint: fingerprintIn(output), Sequels: linesAfter(output, replay.SequelLine),
	}
	used := cpuTimeIn(output)
	if pr.aloneFor > 0 {
		used = time.Since(began) * time.Duration(p.cores)
	}
	r.Seconds = used.Round(time.Millisecond).Seconds()
	if r.Failed > 0 {
		p.failed.Store(true)
		fmt.Fprintln(p.out, p.ledger.describeFailure(r))
	}
	return p.ledger.add(r, output)
}
