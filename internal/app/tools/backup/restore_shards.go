package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp"
)

// Each shard receives the keys of its own slots, and none switches before all have loaded theirs. Nothing keeps slots
// from moving meanwhile, which would put old keys back or lose new ones. So a restore counts only if the slots are
// where they were, and starts again otherwise.

const restoreTries = 5

var errSlotsMoved = errors.New("slots have moved during the restore")

// restoreJob restores one verified backup.
type restoreJob struct {
	*clusterclient.Admin
	ui          *terminal.UI
	progress    *terminal.Progress
	file        *io.SectionReader
	meta        *backup.Meta
	only        string // the id of the only shard to restore, or ""
	dropFirst   bool   // see Options
	dryRun      bool
	ifAwaited   bool
	accepted    safeguard.Accepted
	inheritance *Inheritance
	// outcomes has, by shard, what the latest attempt that may have changed it did.
	outcomes  map[string]outcome
	keys      int
	overfills bool // a shard will be above its maxmemory
}

func (j *restoreJob) run(ctx context.Context) error {
	var attempted clusterclient.SlotMap // the shards of the latest attempt
	for try := 1; ; try++ {
		shards, err := j.await(ctx, func(m clusterclient.SlotMap) error {
			if j.only != "" {
				return m.CheckIdle()
			}
			return cmp.Or(m.CheckIdle(), m.CheckCovered())
		})
		if err == nil {
			attempted, err = shards, j.attempt(ctx, shards)
		}
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, errSlotsMoved) || try == restoreTries:
			return fmt.Errorf("%w; %s", err, j.describeOutcomes(attempted))
		}
		fmt.Fprintf(j.progress.Out, "%s; starting again\n", errSlotsMoved)
	}
}

// await returns the shards to restore once check accepts them.
func (j *restoreJob) await(ctx context.Context, check func(clusterclient.SlotMap) error) (chosen clusterclient.SlotMap, err error) {
	_, err = clusterclient.AwaitSlotMap(ctx, j.Admin, func(m clusterclient.SlotMap) error {
		chosen = slices.DeleteFunc(m, func(s *clusterclient.Shard) bool { return j.only != "" && s.Shard != j.only })
		if len(chosen) == 0 {
			return fmt.Errorf("shard %s has left the cluster", j.only)
		}
		return check(chosen)
	})
	return chosen, err
}

func (j *restoreJob) attempt(ctx context.Context, shards clusterclient.SlotMap) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := j.checkSlots(ctx, shards); err != nil {
		return err
	}
	files, err := j.split(ctx, shards)
	if err != nil {
		return err
	}
	senders := make([]*restoreSender, len(shards))
	for i, s := range shards {
		senders[i] = newRestoreSender(s.Admin, files[i])
		senders[i].ifAwaited = j.ifAwaited && s.Asked
		defer senders[i].close(ctx)
		if err := j.checkMemory(ctx, senders[i], j.inheritance.settings[s.Shard]); err != nil {
			return s.Wrap(err)
		}
	}
	if j.dryRun { // The nodes make these checks during the upload.
		return CheckTarget(ctx, j.file, shards)
	}
	if err = j.stage(ctx, shards, senders); err == nil {
		err = j.checkUnmoved(ctx, shards, true)
	}
	if err = cmp.Or(context.Cause(ctx), err); err == nil {
		ctx = context.WithoutCancel(ctx) // Ctrl-C must not leave some shards switched and others not.
		if err = j.inherit(ctx, senders); err == nil {
			err = commitAll(ctx, shards, senders)
		}
	}
	for i, s := range senders {
		if s.outcome != unchanged {
			j.outcomes[shards[i].Shard] = s.outcome
		}
	}
	if err != nil && !shards.Sharded() {
		return err
	}
	moved := j.checkUnmoved(ctx, shards, err != nil)
	if errors.Is(moved, errSlotsMoved) { // That also explains a refusal.
		return moved
	}
	return cmp.Or(err, moved)
}

// inherit writes the users and settings while the shards hold the staged backup.
func (j *restoreJob) inherit(ctx context.Context, senders []*restoreSender) error {
	err := j.inheritance.apply(ctx, j.Admin, func() {
		for _, s := range senders {
			s.touch()
		}
	})
	for _, s := range senders {
		if j.inheritance.ownLogin != nil {
			s.admin.Options = j.Options
			s.leader.Close()
		}
	}
	return err
}

// commitAll switches the shards at once. One that keeps clients out goes last, because its switch lets them in.
func commitAll(ctx context.Context, shards clusterclient.SlotMap, senders []*restoreSender) error {
	commit := func(awaiting bool) error {
		return shards.Each(func(i int, _ *clusterclient.Shard) error {
			if senders[i].awaited != awaiting {
				return nil
			}
			return senders[i].commit(ctx)
		})
	}
	if err := commit(false); err != nil {
		return err
	}
	return commit(true)
}

// checkMemory asks a shard whether it has room for its part, before any shard gets a byte. The size of a file says
// little about that of its keys, so they are decoded one by one.
func (j *restoreJob) checkMemory(ctx context.Context, s *restoreSender, settings *settingsPlan) error {
	var now resp.RestoreInfo
	err := s.retry(ctx, func() (done bool, err error) {
		now, err = s.status(ctx)
		return err == nil, err
	})
	if err != nil {
		return err
	}
	usage, err := safeguard.ReadUsage(ctx, s.admin)
	usage = settings.foresee(usage)
	if err != nil || now.MemoryLimit == 0 && usage.Limit == 0 {
		return err
	}
	j.progress.Begin("measured", s.file.Size())
	read := &countingWriter{w: io.Discard, progress: j.progress}
	memory, err := fsm.MeasureRDB(io.TeeReader(io.NewSectionReader(s.file, 0, s.file.Size()), read), 0, now.MemoryLimit)
	j.progress.End()
	switch {
	case errors.Is(err, rdb.ErrValueTooLarge):
		return fmt.Errorf("not enough memory: one value of the backup exceeds the smallest member's limit of %s",
			terminal.FormatBytes(now.MemoryLimit))
	case err != nil:
		return err
	}
	if now.MemoryLimit != 0 {
		err = s.checkMemory(ctx, memory, j.dropFirst)
	}
	if err != nil || usage.Limit == 0 || memory <= usage.Limit {
		return err
	}
	j.overfills = true
	text := fmt.Sprintf("the keys take %s of memory, and above %s the cluster",
		terminal.FormatBytes(memory), terminal.FormatBytes(usage.Limit))
	if usage.Evicts {
		return j.accepted.Check(j.ui, safeguard.EvictedKeys, "%s evicts keys", text)
	}
	j.ui.Warnf("%s refuses writes", text) // No key is lost, and the backup may be all that is left.
	return nil
}

// checkUnmoved returns errSlotsMoved if slots have moved since before was fetched, or with orMoving are about to.
func (j *restoreJob) checkUnmoved(ctx context.Context, before clusterclient.SlotMap, orMoving bool) error {
	if before.Sharded() {
		now, err := j.await(ctx, clusterclient.SlotMap.CheckAnswered)
		if err != nil {
			return fmt.Errorf("cannot check whether slots have moved: %w", err)
		}
		if !before.Unchanged(now) || orMoving && now.CheckIdle() != nil {
			return errSlotsMoved
		}
	} else if now, err := clusterclient.FetchSlotMap(ctx, j.Admin); err == nil && now.Sharded() {
		return errSlotsMoved
	}
	return nil
}

// checkSlots keeps the backup of a single shard from erasing slots that it says nothing about.
func (j *restoreJob) checkSlots(ctx context.Context, shards clusterclient.SlotMap) error {
	for _, s := range shards {
		missing := s.Owned.Minus(j.meta.Covered())
		if missing.Empty() {
			continue
		}
		if keyspace, err := shards.Keyspace(ctx); err != nil || keyspace != "" {
			return cmp.Or(err, fmt.Errorf("the backup lacks slots %s, whose keys would be lost", missing))
		}
	}
	return nil
}

// split returns each shard's part of the backup. The temporary files are closed when ctx ends.
func (j *restoreJob) split(ctx context.Context, shards clusterclient.SlotMap) (parts []*io.SectionReader, err error) {
	j.keys = j.meta.Keys
	if !shards.Sharded() {
		return []*io.SectionReader{j.file}, nil
	}
	shares, files := make([]fsm.BackupShare, len(shards)), make([]*os.File, len(shards))
	for i, s := range shards {
		if files[i], err = TempFile(); err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = files[i].Close() })
		shares[i] = fsm.BackupShare{Slots: s.Owned, To: files[i]}
	}
	j.progress.Begin("split", j.file.Size())
	defer j.progress.End()
	read := &countingWriter{w: io.Discard, progress: j.progress}
	r, err := fsm.OpenBackup(io.TeeReader(io.NewSectionReader(j.file, 0, j.file.Size()), read))
	if err == nil {
		err = r.Split(shares)
	}
	j.keys = 0
	for i := 0; err == nil && i < len(files); i++ {
		var size int64
		size, err = files[i].Seek(0, io.SeekCurrent)
		parts, j.keys = append(parts, io.NewSectionReader(files[i], 0, size)), j.keys+shares[i].Keys
	}
	return parts, err
}

// stage uploads all parts at once, and returns when every shard has loaded its part or one has failed.
func (j *restoreJob) stage(ctx context.Context, shards clusterclient.SlotMap, senders []*restoreSender) error {
	var total int64
	var mu sync.Mutex // guards the progress
	for _, s := range senders {
		total += s.file.Size()
		s.onSent = func(bytes int64) {
			mu.Lock()
			defer mu.Unlock()
			j.progress.UpdateNow(j.progress.Bytes+bytes, 0)
		}
	}
	j.progress.Begin("sent", total)
	defer j.progress.End()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var staged atomic.Int32
	var all sync.WaitGroup
	for i, s := range senders {
		all.Go(func() {
			err := s.stage(ctx)
			for staged.Add(1); err == nil && int(staged.Load()) < len(senders); {
				err = s.keepAlive(ctx)
			}
			if err != nil {
				fail(shards[i].Wrap(err))
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

// describeOutcomes says what a failed restore has changed.
func (j *restoreJob) describeOutcomes(shards clusterclient.SlotMap) string {
	if len(j.outcomes) == 0 && j.inheritance.begun {
		return "the data is unchanged, but users and settings may be those of the backup: run the restore again, with a " +
			"login of the old cluster if yours is refused"
	}
	if len(j.outcomes) == 0 {
		return "the data is unchanged"
	}
	if !shards.Sharded() {
		return "the cluster was told to switch to the backup and has not said whether it did: it has either all of the old data or all of the new"
	}
	lines := []string{"run the restore again to complete it"}
	for _, s := range shards {
		lines = append(lines, fmt.Sprintf("  shard %s (slots %s): %s", s.Shard, s.Owned, j.outcomes[s.Shard]))
	}
	return strings.Join(lines, "\n")
}
