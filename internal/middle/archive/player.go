package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
)

// Options adapt a replay. The zero value is valid.
type Options struct {
	// Setup is called with each new machine before a base is loaded into it.
	Setup func(*fsm.Machine)
	// Apply is called in place of Entry.Apply.
	Apply func(*fsm.Machine, Entry) error
	// OnDigest, if not nil, makes the player hash its state wherever the archive has a digest. It is called with each
	// one that matches. One that does not is a *DigestError.
	OnDigest func(Digest)
	// OnDifference, if not nil, is given that error, and the replay goes on.
	OnDifference func(*DigestError)
}

// DigestError means that a replay has not arrived at the state that the cluster had.
type DigestError struct {
	Want Digest
	Got  string
}

func (e *DigestError) Error() string {
	return fmt.Sprintf("at entry %d the replay has the digest %s, but the cluster (version %s) had %s",
		e.Want.Index, e.Got, e.Want.Version, e.Want.Sum)
}

// Player replays a timeline into a state machine. It holds the machine, and a bounded part of the entries to come. It
// belongs to one goroutine, but any may read the machine.
type Player struct {
	Machine *fsm.Machine
	// Base is where the replay began, and End how far it can go.
	Base *Base
	End  Point

	ctx        context.Context
	timeline   *Timeline
	options    Options
	at         Point // without a mark
	block      Block // the entries that are not applied yet
	blocks     chan blockResult
	stop       context.CancelFunc
	err        error
	checkpoint *checkpoint // nil unless a digest is awaited
}

// checkpoint is the state at the last fsm.EntryCompare, until its digest arrives. In an idle cluster most never
// do, so it is hashed only then. But it keeps alive whatever has changed since, so that has a limit.
type checkpoint struct {
	lacksPassword bool // see fsm.Snapshot.LacksSourcePassword

	index uint64
	state *fsm.Snapshot // nil once it is hashed
	sum   string
	// since counts the bytes of the entries after it.
	since int
}

const checkpointBytesMax = 4 << 20

func (c *checkpoint) digest() string {
	if c.state != nil {
		c.sum, c.state = c.state.Digest(func(w io.Writer) io.Writer { return w }), nil
	}
	return c.sum
}

type blockResult struct {
	Block
	err error
}

// Replay returns the state at a target.
func (r Reader) Replay(ctx context.Context, t *Timeline, to Target, o Options) (*fsm.Machine, Point, error) {
	p, err := r.Play(ctx, t, to, o)
	if err != nil {
		return nil, Point{}, err
	}
	defer p.Close()
	if err := p.Run(to); err != nil {
		return nil, Point{}, err
	}
	return p.Machine, p.At(), nil
}

// Play loads the newest base from which a target can be reached, and applies nothing yet. If that base is damaged it
// takes an earlier one. The caller must close the player.
func (r Reader) Play(ctx context.Context, t *Timeline, to Target, o Options) (*Player, error) {
	within, err := t.Resolve(to)
	if err != nil {
		return nil, err
	}
	failure := &UnreachableError{Target: to}
	for _, b := range slices.Backward(t.Bases) {
		if !to.includes(b.Index, b.Time) {
			failure.Later = b.Point
			continue
		}
		if b.Index < within.From.Index {
			failure.Earlier = t.Ranges[slices.Index(t.Ranges, within)-1].To
			break
		}
		m, err := r.load(ctx, b, o)
		if err == nil {
			return r.start(ctx, t, &Player{Machine: m, Base: b, End: within.To, options: o}), nil
		}
		if !unusable(err) {
			return nil, err
		}
		if failure.Cause == nil {
			failure.Cause = err
		}
	}
	return nil, failure
}

func (r Reader) load(ctx context.Context, b *Base, o Options) (*fsm.Machine, error) {
	m := fsm.New()
	m.SetResources(fsm.Resources{NewScratch: newScratch})
	if o.Setup != nil {
		o.Setup(m)
	}
	return m, r.ReadBase(ctx, b, func(in io.Reader) error {
		switch err := m.Restore(in); {
		case errors.Is(err, fsm.ErrSnapshotCorrupt):
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		case err == nil && m.Index() != b.Index:
			return errMisplaced
		default:
			return err
		}
	})
}

// newScratch keeps the backup of a restore that is in the log out of memory.
func newScratch() (fsm.ScratchFile, error) {
	f, err := os.CreateTemp("", "redoubt-replay-")
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}

// start decodes the entries on a goroutine of their own, since applying them takes a whole core.
func (r Reader) start(ctx context.Context, t *Timeline, p *Player) *Player {
	p.ctx, p.stop = context.WithCancel(ctx)
	p.timeline, p.at, p.blocks = t, Point{Index: p.Base.Index, Time: p.Base.Time}, make(chan blockResult, 1)
	go func() {
		defer close(p.blocks)
		for b, err := range r.Blocks(p.ctx, t, p.Base.Point) {
			select {
			case p.blocks <- blockResult{b, err}:
			case <-p.ctx.Done():
				return
			}
		}
	}()
	return p
}

// Close stops reading ahead. The machine stays valid.
func (p *Player) Close() {
	p.stop()
	for range p.blocks {
	}
}

// At returns the point that the machine has reached, without its mark.
func (p *Player) At() Point { return p.at }

// Peek returns the next entry without applying it. At End the error is io.EOF.
func (p *Player) Peek() (Entry, error) {
	if p.err == nil && len(p.block.Entries) == 0 {
		if p.at.Index >= p.End.Index {
			return Entry{}, io.EOF
		}
		next, more := <-p.blocks
		p.block, p.err = next.Block, next.err
		if !more {
			p.err = errors.Join(io.ErrUnexpectedEOF, p.ctx.Err())
		}
	}
	if p.err != nil {
		return Entry{}, p.err
	}
	return p.block.Entries[0], nil
}

// Step applies the next entry. At End the error is io.EOF.
func (p *Player) Step() error {
	e, err := p.Peek()
	if err != nil {
		return err
	}
	if p.err = p.apply(e); p.err == nil {
		p.block.Entries = p.block.Entries[1:]
		p.err = p.compare(e)
	}
	return p.err
}

func (p *Player) apply(e Entry) (err error) {
	if p.options.Apply != nil {
		err = p.options.Apply(p.Machine, e)
	} else {
		err = e.Apply(p.Machine)
	}
	if err == nil {
		p.at.Index, p.at.Time = e.Index, max(p.at.Time, e.Time())
	}
	return err
}

// compare checks the checkpoint's digest once that has arrived. e is the entry that was just applied.
func (p *Player) compare(e Entry) error {
	if s := p.Machine.TakeCheckpoint(); s != nil && p.options.OnDigest != nil {
		p.checkpoint = &checkpoint{index: s.Index(), state: s, lacksPassword: s.LacksSourcePassword()}
	}
	c := p.checkpoint
	if c == nil {
		return nil
	}
	c.since += len(e.Data)
	if c.since > checkpointBytesMax {
		c.digest()
	}
	i := slices.IndexFunc(p.block.Digests, func(d Digest) bool { return d.Index == c.index })
	if i < 0 {
		return nil
	}
	p.checkpoint = nil
	switch want := p.block.Digests[i]; {
	case c.lacksPassword: // Only a leader of release 1.2.0 archives such a digest.
	case c.digest() == want.Sum:
		p.options.OnDigest(want)
	case p.options.OnDifference != nil:
		p.options.OnDifference(&DigestError{want, c.digest()})
	default:
		return &DigestError{want, c.digest()}
	}
	return nil
}

var errCut = errors.New("the replay has stopped inside an entry")

// Run applies the entries up to a target, which must not be behind the machine. A player that has stopped inside an
// entry cannot go on.
func (p *Player) Run(to Target) error {
	if !to.includes(p.at.Index, p.at.Time) {
		return fmt.Errorf("the replay is at %s, past %s", p.at, to)
	}
	if to != (Target{}) && !to.reachedBy(p.End) {
		return &UnreachableError{Target: to, Earlier: p.End, Later: p.timeline.baseAfter(p.End.Index)}
	}
	for to.Before.Index != p.at.Index+1 || to.Before.Command > 1 {
		e, err := p.Peek()
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
		case e.Index == to.Before.Index:
			return p.applyBefore(e, to.Before)
		case !to.includes(e.Index, e.Time()):
			return nil
		default:
			err = p.Step()
		}
		if unusable(err) {
			return &UnreachableError{Target: to, Earlier: p.at, Later: p.timeline.baseAfter(p.at.Index), Cause: err}
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (p *Player) applyBefore(e Entry, at Position) error {
	e, ok := e.Cut(at.Command - 1)
	if !ok {
		return fmt.Errorf("entry %d has no command %d", at.Index, at.Command)
	}
	p.err = errCut
	return p.apply(e)
}
