package fault

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// lostVolume restarts a node on an empty volume. It must replace its former self.
func lostVolume(ctx context.Context, f *Fault) (string, error) {
	n := f.c.shuffled(f.r)[0]
	if err := errors.Join(n.wipe(), n.restart()); err != nil {
		return n.ID, err
	}
	if err := n.awaitEntries(ctx); err != nil {
		return n.ID, err
	}
	meddled, err := f.meddle(ctx, n)
	return n.ID + meddled, err
}

// exchangeDir kills the node, and exchanges its data directory with the one beside it, which at first is missing.
func (n *Node) exchangeDir() error {
	n.Kill9()
	for _, step := range [][2]string{{n.dir, n.dir + ".moving"}, {n.otherDir(), n.dir}, {n.dir + ".moving", n.otherDir()}} {
		if err := os.Rename(step[0], step[1]); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return tool("sync", "-f", filepath.Dir(n.dir))
}

func (n *Node) otherDir() string { return n.dir + ".other" }

// missingVolume starts a node once without its volume, for a moment or until it has replaced itself, and then with it.
func missingVolume(ctx context.Context, f *Fault) (string, error) {
	n, long := f.c.shuffled(f.r)[0], f.r.IntN(2) == 0
	what := n.ID + " for a moment"
	f.onEnd(func() error { return errors.Join(n.startOverUnlessBack(), os.RemoveAll(n.otherDir())) })
	err := errors.Join(n.exchangeDir(), n.restart())
	if long && err == nil {
		what, err = n.ID+" until it is replaced", n.awaitEntries(ctx)
	}
	f.pause(ctx, 3*time.Second)
	if err := errors.Join(err, n.exchangeDir(), n.restart()); err != nil {
		return what, err
	}
	meddled, err := f.meddle(ctx, n)
	return what + meddled, err
}

// wrongVolumes rolls an empty data directory over a majority, and rolls that back. The former directories must not
// elect a leader while the other nodes run. In the end the newer ones are put in place again.
func wrongVolumes(ctx context.Context, f *Fault) (string, error) {
	victims := f.c.majority(f.r)
	what := ids(victims)
	f.onEnd(func() error { return inParallel(victims, func(n *Node) error { return os.RemoveAll(n.otherDir()) }) })
	for _, n := range victims {
		if err := errors.Join(n.exchangeDir(), n.restart()); err != nil {
			return what, err
		}
		if err := errors.Join(n.awaitEntries(ctx), f.c.awaitVoters(ctx)); err != nil {
			return what, finding(err)
		}
	}
	for _, n := range victims {
		f.onEnd(func() error { return errors.Join(n.exchangeDir(), n.restart()) })
		if err := errors.Join(n.exchangeDir(), n.restart()); err != nil {
			return what, err
		}
		f.pause(ctx, 2*time.Second)
	}
	return what, nil
}

const earlyCopyName = "early-copy"

// Prepare does what some of the kinds need before the first fault.
func (s *Shards) Prepare(kinds []*Kind) error {
	if !slices.Contains(kinds, byName(earlyCopyName)) {
		return nil
	}
	return inParallel(s.nodes(), func(n *Node) error { return n.copyTo(n.earlyDir()) })
}

func (n *Node) earlyDir() string { return filepath.Join(n.c.o.Dir, n.ID+".early") }

// earlyCopy puts a node back to the start of the run, or to the last time that this fault struck it. Its log may then
// end before configurations, replacements and recoveries that the others have long compacted.
func earlyCopy(ctx context.Context, f *Fault) (string, error) {
	n, what := f.c.shuffled(f.r)[0], " without --old-copy"
	if _, err := os.Stat(n.earlyDir()); err != nil { // It has joined since the start.
		if err := n.copyTo(n.earlyDir()); err != nil {
			return n.ID, err
		}
	}
	var flags []string
	if f.r.IntN(2) == 0 || !n.awaitExposed(ctx) {
		flags, what = []string{"--old-copy"}, " with --old-copy"
	}
	f.onEnd(n.startOverUnlessBack)
	n.Kill9()
	next := n.earlyDir() + ".next"
	err := errors.Join(copyDir(n.dir, next), n.wipe(), copyDir(n.earlyDir(), n.dir), os.RemoveAll(n.earlyDir()))
	if err := errors.Join(err, os.Rename(next, n.earlyDir()), n.restart(flags...)); err != nil {
		return n.ID + what, err
	}
	meddled, err := f.meddle(ctx, n)
	return n.ID + what + meddled, err
}

// clone starts a copy of a running node at other addresses. The original stays up, because a member that cannot reach
// it cannot tell the two apart (docs/adr/0036).
func clone(ctx context.Context, f *Fault) (string, error) {
	original := f.c.shuffled(f.r)[0]
	twin, err := f.copyElsewhere(original)
	if err != nil {
		return original.ID, err
	}
	f.pause(ctx, 2*time.Second)
	return original.ID, twin.Launch()
}

// swapVolumes starts two nodes on each other's data directories.
func swapVolumes(_ context.Context, f *Fault) (string, error) {
	pair := f.c.shuffled(f.r)[:2]
	swap := func() error {
		_ = inParallel(pair, kill) // kill does not fail
		f.c.mu.Lock()
		pair[0].dir, pair[1].dir = pair[1].dir, pair[0].dir
		f.c.mu.Unlock()
		return inParallel(pair, (*Node).Launch)
	}
	f.onEnd(swap)
	return ids(pair), swap()
}

// overwriteVolume copies an earlier directory of any node over that of a running one, which must stay alive and leave
// the cluster. It is frozen meanwhile, so that it finds the copy complete. In the end it starts with an empty one.
func overwriteVolume(ctx context.Context, f *Fault) (string, error) {
	n, source := f.c.shuffled(f.r)[0], f.c.shuffled(f.r)[0]
	what := n.ID + " with a copy of " + source.ID
	saved := filepath.Join(f.c.o.Dir, source.ID+".copy")
	defer os.RemoveAll(saved)
	if err := source.copyTo(saved); err != nil {
		return what, err
	}
	copied := committedIn(saved)
	err := await(ctx, AwaitTimeout, n.ID+" differs from the copy", func() bool { return committedIn(n.dir) != copied })
	if err != nil {
		return what, err
	}
	f.onEnd(func() error { return errors.Join(n.wipe(), n.restart()) })
	if err := n.Pause(); err != nil {
		return what, err
	}
	if err := errors.Join(copyDir(saved+"/.", n.dir), n.Continue()); err != nil {
		return what, err
	}
	return what, n.awaitDisplaced(ctx)
}

// committedIn returns the file in which a data directory saves its commit index.
func committedIn(dir string) string {
	data, _ := os.ReadFile(filepath.Join(dir, "committed")) // A new directory has none.
	return string(data)
}

// leaveNotes puts a file of the operator's into a data directory. It must still be there when the fault ends.
func (f *Fault) leaveNotes(n *Node) error {
	notes := filepath.Join(n.dir, "notes.tmp")
	f.onEnd(func() error { return finding(os.Remove(notes)) })
	return errors.Join(os.WriteFile(notes, nil, 0o600), tool("sync", "-f", notes))
}

// rejoin restarts a node with --rejoin, which must replace damaged data and leave intact data alone.
func rejoin(ctx context.Context, f *Fault) (string, error) {
	n := f.c.shuffled(f.r)[0]
	what := n.ID + " with intact data"
	n.Kill9()
	if err := f.leaveNotes(n); err != nil {
		return what, err
	}
	if file := []string{"", "stable.db", "log/meta"}[f.r.IntN(3)]; file != "" {
		what = n.ID + " with a damaged " + file
		if err := os.WriteFile(filepath.Join(n.dir, file), []byte("damaged"), 0o600); err != nil {
			return what, err
		}
	}
	if err := n.restart("--rejoin"); err != nil {
		return what, err
	}
	f.pause(ctx, 2*time.Second)
	meddled, err := f.meddle(ctx, n)
	return what + meddled, err
}
