package redisimport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/internal/search/redisrdb"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// File reads an RDB file, or the snapshot of a full resynchronization.
type File struct {
	r       *rdb.Reader
	src     io.Reader
	o       Options
	take    Sink
	db      int
	name    []byte // the key that is being sent in parts
	indexes fileIndexes
	// Keys counts the imported keys. Expired and Empty count the expired keys and empty collections that were skipped.
	Keys, Expired, Empty uint64
	// HashesWithoutTTLs counts the hashes of a backup or export whose fields have TTLs, which only a restore reads.
	HashesWithoutTTLs uint64
	hasExtra          bool   // the next key has state that RDB has no place for
	extra             []byte // that state, if Options.Exact is set
	// StreamDB is the database selected in the replication stream that follows, if the source is itself a replica.
	StreamDB int

	// These are reused for every RESTORE, so that importing a key does not allocate.
	restoreCall    Call
	deadline, idle []byte
}

// OpenFile reads the header of an RDB file. Next then passes its commands to take.
func OpenFile(src io.Reader, o Options, take Sink) (*File, error) {
	r, err := rdb.NewReader(src)
	if err != nil {
		return nil, err
	}
	f := &File{r: r, src: src, o: o, take: take}
	r.KnowsModule = o.knowsModule
	r.ModuleAuxName, r.OnModuleAux = redisrdb.TypeName, f.indexes.takeModuleAux
	if o.OnUnsupported != nil {
		r.OnUnsupported = func(rec *rdb.Record, what string) { o.OnUnsupported(f.db, rec.Name, explain(r, what)) }
	}
	return f, nil
}

// Offset returns the number of bytes consumed.
func (f *File) Offset() int64 { return f.r.Offset() }

// Rest returns a reader for the bytes that follow the file in its source.
func (f *File) Rest() io.Reader {
	return io.MultiReader(bytes.NewReader(bytes.Clone(f.r.Buffered())), f.src)
}

// Next processes one record. It returns false at the end of the file.
func (f *File) Next() (more bool, err error) {
	rec, err := f.r.Next()
	if err != nil {
		return false, f.withKey(rec.Name, err)
	}
	switch rec.Op {
	case rdb.End:
		return false, nil
	case rdb.Aux:
		f.indexes.takeAux(&rec)
		f.hasExtra = f.hasExtra || string(rec.Name) == snapfile.FieldValue
		if f.o.Exact && string(rec.Name) == snapfile.FieldValue {
			f.extra = append(f.extra, bytes.TrimPrefix(rec.Value, []byte{0})...)
		}
		if string(rec.Name) == "repl-stream-db" {
			db, _ := strconv.Atoi(string(rec.Value))
			f.StreamDB = max(db, 0)
		}
	case rdb.Database:
		f.db = int(min(rec.DB, 1<<30))
	case rdb.Function:
		err = f.function(rec.Value)
	case rdb.Key:
		if f.hasExtra && !f.o.Exact && rec.Type.Kind() == rdb.KindHash {
			f.HashesWithoutTTLs++
		}
		f.hasExtra = false
		err = f.key(&rec)
		f.extra = nil
	}
	return err == nil, err
}

// withKey adds the database and key to err, so that an operator can find the value.
func (f *File) withKey(key []byte, err error) error {
	if err == nil || len(key) == 0 {
		return err
	}
	return fmt.Errorf("%w (database %d, key %.100q)", err, f.db, key)
}

func (f *File) call(words ...any) error {
	return f.take(&Call{DB: f.db, Key: f.name, Args: datatype.Args(words...)})
}

func (f *File) function(source []byte) error {
	words := []any{"FUNCTION", "LOAD"}
	if f.o.Replace {
		words = append(words, "REPLACE")
	}
	return f.take(&Call{DB: f.db, Args: datatype.Args(append(words, source)...), Global: true})
}

func (f *File) key(rec *rdb.Record) error {
	name := rec.Name
	value := f.r.RawPayload(f.o.RestoreBytesMax)
	if err := f.r.Err(); err != nil {
		return f.withKey(name, err)
	}
	if rec.Deadline != 0 && f.o.Now != 0 && rec.Deadline <= f.o.Now {
		f.Expired++
		if value == nil {
			return f.withKey(name, f.skip())
		}
		return nil
	}
	if rdb.IsEmptyCollection(value) {
		f.Empty++
		return nil
	}
	var err error
	if value != nil {
		value, err = f.withMemberDeadlines(value)
	}
	if what := Unsupported(value); what != "" {
		err = unsupportedError(what)
	}
	switch {
	case err != nil:
	case len(f.extra) > 0:
		err = f.restoreExactly(rec, value)
	case value == nil:
		err = f.sendInParts(rec)
	default:
		err = f.restore(rec, value)
	}
	if err != nil {
		return f.leaveOut(name, err)
	}
	f.Keys++
	packed := rec.Type.Packed() || rec.Type.Kind() == rdb.KindStream
	if f.o.OnAmbiguous != nil && packed && (f.r.Ambiguous || isAmbiguous(value)) {
		f.o.OnAmbiguous(f.db, name)
	}
	return nil
}

// isAmbiguous decodes the listpacks in the payload of a stream, hash or sorted set. The payload may be nil.
func isAmbiguous(payload []byte) bool {
	var r rdb.Reader
	if !r.OpenPayloadV15(payload) {
		return false
	}
	switch t, _ := r.Value(); t.Kind() { // An error ends the loops.
	case rdb.KindHash:
		for range r.Fields() {
		}
	case rdb.KindZset:
		for range r.Scores() {
		}
	default:
		for node := range r.Stream().Nodes {
			for range node.Entries {
			}
		}
	}
	return r.Ambiguous
}

var (
	wordRestore  = []byte("RESTORE")
	wordAbsTTL   = []byte("ABSTTL")
	wordReplace  = []byte("REPLACE")
	wordIdleTime = []byte("IDLETIME")
)

// restore emits the RESTORE for a value that fits into one command.
func (f *File) restore(rec *rdb.Record, value []byte, options ...[]byte) error {
	f.deadline = strconv.AppendInt(f.deadline[:0], rec.Deadline, 10)
	args := append(f.restoreCall.Args[:0], wordRestore, rec.Name, f.deadline, value)
	if rec.Deadline != 0 {
		args = append(args, wordAbsTTL)
	}
	if f.o.Replace {
		args = append(args, wordReplace)
	}
	if rec.Idle > 0 {
		f.idle = strconv.AppendInt(f.idle[:0], rec.Idle, 10)
		args = append(args, wordIdleTime, f.idle)
	}
	args = append(args, options...)
	f.restoreCall = Call{DB: f.db, Key: rec.Name, Args: args, Deadline: rec.Deadline, Unordered: string(rec.Name) != f.o.Temp}
	f.restoreCall.Protected = rec.Protected
	return f.take(&f.restoreCall)
}

// Restore passes to take the commands that recreate a key from a payload of DUMP. A deadline of 0 means none.
func Restore(db int, name []byte, deadline int64, payload []byte, o Options, take Sink) error {
	f, large := &File{o: o, take: take, db: db}, len(payload) > o.RestoreBytesMax
	rec := &rdb.Record{Name: name, Deadline: deadline}
	payload = rdb.DowngradePayload(payload)
	if !large && rdb.IsDowngraded(payload) {
		return f.restore(rec, payload)
	}
	var ok bool
	if f.r, ok = rdb.OpenPayload(payload); !ok && !f.r.OpenPayloadV17(payload) {
		return f.withKey(name, fmt.Errorf("%w: the version or checksum of a payload", rdb.ErrUnknown))
	}
	f.r.KnowsModule = o.knowsModule
	f.r.ShortBackLengths = true
	_, err := f.r.Value()
	if err == nil {
		err = f.sendInParts(rec)
	}
	return f.withKey(name, err)
}

// skip reads a long value and drops it.
func (f *File) skip() error {
	take := f.take
	f.take = func(*Call) error { return nil }
	defer func() { f.take = take }()
	if err := f.sendInParts(&rdb.Record{}); !errors.As(err, new(unsupportedError)) {
		return err
	}
	return nil
}
