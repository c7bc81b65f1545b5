package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

// replayBytes is the size of the batches in which commands are applied.
const replayBytes = 1 << 20

// replay runs the commands of an AOF in this process, to learn which keys and values result from them. It uses a
// private state machine (fsm.Machine), which is the part of a Redoubt node that holds the keys and executes Raft log
// entries. The commands are packed into the same kind of log entries as in a live import.
//
// As in a live import, keys do not expire by the clock meanwhile. A key goes away only when a command of the AOF
// deletes it. The reason is that the commands are old: a deadline that one command sets may have passed by now,
// although a later command extends it.
type replay struct {
	machine          *fsm.Machine
	index            uint64
	step             fsm.ImportStep
	units            redisimport.Batch
	keys             uint64
	before           int64 // total size of the files already read
	report           func(bytes int64, keys uint64)
	onUnsupported    func(db int, key []byte, what string)
	noteLoss         func(format string, a ...any)
	onTruncated      func(text string) error // returns nil to go on without the end of the file
	skipsUnsupported bool
	// limits, if not nil, has onUnsupported also told of the keys that would arrive without a part of their state.
	limits *targetLimits
}

// importAOF replays the AOF in memory, and sends the keys of the resulting state to the cluster. It does not create the
// search indexes, but returns the commands that define them.
func (im *importer) importAOF(ctx context.Context, in *dump, room capacity) (_ *redisimport.File, indexes [][]string, _ error) {
	machine, err := im.replay(in)
	if err == nil {
		err = im.checkFits(ctx, machine.Memory(), room, func(take redisimport.Sink) error {
			_, err := readState(machine, func(src io.Reader) (*redisimport.File, error) { return im.read(src, ignoreKey, take) })
			return err
		})
	}
	if err == nil {
		_, err = readState(machine, func(src io.Reader) (*redisimport.File, error) {
			return im.read(src, im.unsupported.add, discard)
		})
	}
	if err == nil {
		err = cmp.Or(im.checkUnsupported(), im.refuseLosses())
	}
	if err != nil {
		return nil, nil, err
	}
	f, err := readState(machine, func(src io.Reader) (*redisimport.File, error) { return im.send(src, 0) })
	return f, machine.IndexCommands(), err
}

// readState calls the function read with a stream that has the machine's keys in the form of an RDB file.
func readState(machine *fsm.Machine, read func(io.Reader) (*redisimport.File, error)) (f *redisimport.File, _ error) {
	err := pipe(machine.WriteRDB, func(src io.Reader) (err error) {
		f, err = read(src)
		return err
	})
	return f, err
}

// pipe runs both functions at once, and returns the error of read.
func pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	from, to := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		_ = to.CloseWithError(write(to)) // the reader gets the error
	}()
	err := read(from)
	_ = from.Close()
	<-written
	return err
}

// replay returns the state that results from the AOF.
func (im *importer) replay(in *dump) (*fsm.Machine, error) {
	im.ui.Progress.Begin("read", in.size())
	r := &replay{
		machine: fsm.New(), report: im.ui.Progress.Update, units: redisimport.Batch{DatabasesMax: im.databases, BytesMax: 1 << 30}, onUnsupported: im.unsupported.add,
		noteLoss: im.noteLoss, skipsUnsupported: im.opts.SkipUnsupported, limits: &im.limits,
		onTruncated: func(text string) error { return im.loseLatest(text, "unless a crash has cut it off, fetch it again") },
	}
	if err := r.begin(im.databases); err != nil {
		return nil, err
	}
	for i, f := range in.files {
		if err := r.file(f, i == len(in.files)-1); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Base(f.name), err)
		}
	}
	if made := r.machine.Import(); made.Failed > 0 {
		text := fmt.Sprintf("%d commands of the file failed, the first with: %s", made.Failed, made.Failure)
		if made.FailedKeys != "" {
			text += "; the keys are " + made.FailedKeys
		}
		if !im.opts.LoseFailedWrites {
			return nil, errors.New(text + "; --lose-failed-writes imports the rest")
		}
		im.givenUp = text
	}
	if r.machine.Import().GuessedTimes != "" {
		if !im.opts.LoseSampleTimes {
			return nil, errSampleTimes
		}
		im.ui.Warnf("%s", guessedTimes)
	}
	err := pipe(func(dst io.Writer) error { // Unlike WriteRDB, a snapshot has all state of the streams.
		_, err := r.machine.Snapshot().WriteTo(dst)
		return err
	}, im.noteStreamState)
	return r.machine, cmp.Or(err, im.checkUnsupported(), im.refuseLosses())
}

func (r *replay) apply(kind fsm.EntryKind, body []byte) error {
	r.index++
	data := fsm.AppendEntryHeader(make([]byte, 0, fsm.EntryHeaderBytes+len(body)), fsm.EntryHeader{Kind: kind, Time: time.Now().UnixMilli(), Seed: r.index})
	return r.machine.Apply(r.index, append(data, body...), nil)
}

func (r *replay) begin(databases int) error {
	genesis := fmt.Appendf(nil, `{"cluster_id":"import","hash_key_0":1,"hash_key_1":2,"databases":%d,"level":%d}`,
		databases, fsm.LevelNewest)
	if err := r.apply(fsm.EntryInit, genesis); err != nil {
		return err
	}
	r.step.Begin = &fsm.ImportSource{SkipUnsupported: r.skipsUnsupported}
	err := r.flush()
	r.step.Begin, r.step.ID = nil, r.machine.Import().ID
	return err
}

// flush applies the current batch.
func (r *replay) flush() error {
	body, err := fsm.AppendImport(nil, &r.step)
	if err != nil {
		return err
	}
	r.step.Step++
	err = r.apply(fsm.EntryImport, append(body, r.units.Body...))
	r.units.Reset()
	return err
}

// file replays one file of an AOF. The file holds commands, or an RDB, or (from Redis 4 to 6) an RDB followed by
// commands.
func (r *replay) file(f *dumpFile, last bool) error {
	var src io.Reader = f
	offset := int64(0)
	if head, _ := f.Peek(peekBytes); rdb.IsFile(head) {
		var err error
		if src, offset, err = r.rdb(src); err != nil {
			return err
		}
	}
	r.units.DB = 0
	// Tell the state machine that the copy of a snapshot, if the file had one, is complete. What follows are the writes
	// of the source's clients, like the stream that follows the full sync in a live import.
	r.step.Position.Synced = true
	offset, err := r.commands(src, offset, last)
	r.before += offset
	return err
}

func (r *replay) rdb(src io.Reader) (rest io.Reader, offset int64, err error) {
	take := func(c *redisimport.Call) error {
		if err := r.units.AddCall(c); err != nil || len(r.units.Body) < replayBytes {
			return err
		}
		return r.flush()
	}
	if r.limits != nil {
		take = r.limits.noteLacks(r.onUnsupported, take)
	}
	f, err := redisimport.OpenFile(src, redisimport.Options{
		RestoreBytesMax: redisimport.RestoreBytesDefault, Temp: redisimport.TempDefault, Replace: true, OnUnsupported: r.onUnsupported,
	}, take)
	if err != nil {
		return nil, 0, err
	}
	for more := true; more; {
		if more, err = f.Next(); err != nil {
			return nil, 0, err
		}
		r.report(r.before+f.Offset(), f.Keys)
	}
	r.keys += f.Keys
	for _, words := range indexesIn(f, r.noteLoss) { // Define the indexes now, since later commands may alter them.
		call := redisimport.Call{Global: true}
		for _, word := range words {
			call.Args = append(call.Args, []byte(word))
		}
		if err := r.units.AddCall(&call); err != nil {
			return nil, 0, err
		}
	}
	return f.Rest(), f.Offset(), r.flush()
}

// commands replays the commands of a file up to its end. The parameter last says whether this is the AOF's last file. A
// Redis that was killed can leave an incomplete command or transaction at the end of that file. So can a failed
// download, or a damaged length. r.onTruncated decides whether that part is dropped. In any other file it is an error.
func (r *replay) commands(src io.Reader, offset int64, last bool) (end int64, err error) {
	c := redisimport.NewCommandReader(src, offset, fsm.StringBytesMax)
	c.KeepProducers = true
	if r.limits != nil && r.limits.evicts {
		c.OnProtected = func(key []byte) { r.onUnsupported(r.units.DB, key, lostProtection) }
	}
	// fileEnd and batchEnd say where the last complete command or transaction ends: in the file, and in r.units.Body.
	fileEnd, batchEnd := c.Offset(), 0
	for {
		args, err := c.Next()
		if errors.Is(err, io.EOF) && r.units.Complete() {
			return c.Offset(), r.flush()
		}
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("%w at offset %d, in the middle of a transaction", redisimport.ErrTruncated, c.Offset())
		}
		if last && errors.Is(err, redisimport.ErrTruncated) {
			text := fmt.Sprintf("the append-only file ends within a command or a transaction, so only the part before offset %d "+
				"can be imported", fileEnd)
			if err := r.onTruncated(text); err != nil {
				return 0, err
			}
			r.units.Body = r.units.Body[:batchEnd]
			return c.Offset(), r.flush()
		}
		if err == nil {
			err = r.add(args)
		}
		if err == nil && len(r.units.Body) >= replayBytes && r.units.Complete() {
			err = r.flush()
		}
		if err != nil {
			return 0, fmt.Errorf("%w (the file is intact before offset %d)", err, c.StartOffset())
		}
		if r.units.Complete() {
			fileEnd, batchEnd = c.Offset(), len(r.units.Body)
		}
		r.report(r.before+c.Offset(), r.keys)
	}
}

// add appends a command to the batch, or records it as unsupported.
func (r *replay) add(args [][]byte) error {
	if fsm.Importable(args, fsm.LevelNewest) {
		return r.units.Add(args)
	}
	key := []byte(nil)
	if len(args) > 1 {
		key = args[1]
	}
	r.onUnsupported(r.units.DB, key, fmt.Sprintf("the command %.32q", args[0]))
	return nil
}
