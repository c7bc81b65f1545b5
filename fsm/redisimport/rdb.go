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
	lacks   string // Call.Lacks for the current key
	indexes fileIndexes
	// Keys counts the imported keys. Expired and Empty count the expired keys and empty collections that were skipped.
	Keys, Expired, Empty uint64
	// HashesWithoutTTLs counts the hashes of a backup or export whose fields have TTLs, which only a restore reads.
	HashesWithoutTTLs uint64
	// HasStreamExtras says that a stream of such a file has state beside its value.
	HasStreamExtras bool
	hasExtra        bool   // the next key has state that RDB has no place for
	extra           []byte // that state, if Options.Exact is set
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
		f.HasStreamExtras = f.HasStreamExtras || f.hasExtra && rec.Type.Kind() == rdb.KindStream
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
	name, limit := rec.Name, f.o.RestoreBytesMax
	if hasProducers(rec.Type) {
		limit = max(limit, decodedBytesMax)
	}
	value := f.r.RawPayload(limit)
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
	f.lacks = ""
	if value == nil && hasProducers(rec.Type) {
		f.lacks = lacksProducers + ", if it has any"
	}
	switch {
	case err != nil:
	case value != nil && hasProducers(rec.Type):
		err = (&File{o: f.o, take: f.take, db: f.db}).sendPayload(rec, value)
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
	f.restoreCall.Protected, f.restoreCall.Lacks = rec.Protected, f.lacks
	return f.take(&f.restoreCall)
}

// Restore passes to take the commands that recreate a key from a payload of DUMP. A deadline of 0 means none.
func Restore(db int, name []byte, deadline int64, payload []byte, o Options, take Sink) error {
	f := &File{o: o, take: take, db: db}
	return f.withKey(name, f.sendPayload(&rdb.Record{Name: name, Deadline: deadline}, payload))
}

// sendPayload replaces the reader of f, so f must not be that of an open file.
func (f *File) sendPayload(rec *rdb.Record, payload []byte) error {
	large := len(payload) > f.o.RestoreBytesMax
	payload = rdb.DowngradePayload(payload)
	inParts := large || !rdb.IsDowngraded(payload)
	f.lacks = lossOfProducers(payload, inParts)
	if !inParts {
		return f.restore(rec, payload)
	}
	var ok bool
	if f.r, ok = rdb.OpenPayload(payload); !ok && !f.r.OpenPayloadV17(payload) {
		return fmt.Errorf("%w: the version or checksum of a payload", rdb.ErrUnknown)
	}
	f.r.KnowsModule = f.o.knowsModule
	f.r.ShortBackLengths = true
	if _, err := f.r.Value(); err != nil {
		return err
	}
	return f.sendInParts(rec)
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
