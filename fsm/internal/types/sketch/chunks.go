package sketch

import (
	"errors"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Chunked is a value that can travel as a header and chunks, as in a move between shards, a large import, or
// BF.SCANDUMP. The header alone makes a valid value whose cells are all zero. The chunks may then come in any order,
// and more than once.
type Chunked interface {
	store.Collection
	Header() []byte
	// ReadHeader gives a new value its shape. It fails with ErrMalformed, or with an error that names a limit.
	ReadHeader(header []byte) error
	// Chunks yields chunks of about n bytes with their positions. It leaves out those that are all zero.
	Chunks(n int, yield func(position int64, chunk []byte) bool)
	// WriteChunk stores a chunk. If that is invalid, it changes nothing and returns false.
	WriteChunk(position int64, chunk []byte) bool
}

// ErrMalformed means that a header or an RDB encoding describes no value.
var ErrMalformed = errors.New("the header is malformed")

// EndRDB finishes the reading of a value, which has ended with err. what names the type in a message.
func EndRDB(r *rdb.Reader, what string, err error) {
	switch {
	case r.Err() != nil:
	case errors.Is(err, ErrMalformed):
		r.Reject(what + ": " + err.Error())
	case err != nil:
		r.Unsupported(what + ": " + err.Error())
	default:
		r.ModuleEnd()
	}
}

// WriteParts implements store.Collection. It writes the header as element 0, and each chunk as its position plus one.
func WriteParts(v Chunked, w *store.PartWriter) {
	write := func(position int64, data []byte) bool {
		if !w.Element() {
			return false
		}
		w.Buf = store.AppendString(store.AppendNumbers(w.Buf, uint64(position+1)), store.UnsafeString(data))
		return true
	}
	w.Begin(v.Kind())
	if write(-1, v.Header()) {
		v.Chunks(paged.PageBytes, write)
	}
}

// PartReader returns the store.Type.ReadPart for what WriteParts writes. create returns a value without a shape.
func PartReader[T Chunked](create func(gen uint32) T) func(store.PartReader) store.Value {
	return func(r store.PartReader) store.Value {
		shaped := true
		v := store.ResumeParts(r, func(gen uint32) T {
			shaped = false
			return create(gen)
		})
		for r.More() {
			position, data := int64(r.Uvarint())-1, r.Bytes()
			if shaped {
				r.Require(v.WriteChunk(position, data))
			} else {
				shaped = r.Require(position == -1 && v.ReadHeader(data) == nil)
			}
		}
		r.Require(shaped)
		return store.Value{Obj: v}
	}
}

// Importer returns the datatype.Type.Import of a type whose values are Chunked. load is the name of its command
// "load key iterator data". The iterator is 1 for the header, and for a chunk the position of its end plus one.
func Importer(t *store.Type, load string) func(in *rdb.Reader, key string, to datatype.Sink) error {
	return func(in *rdb.Reader, key string, to datatype.Sink) error {
		v := t.ReadRDB(in, 0, store.ByRedisRules).Obj.(Chunked)
		if in.Err() != nil {
			return in.Err()
		}
		err := to.SendWithNext(datatype.Args("DEL", key)) // A header is accepted only once.
		if err == nil {
			err = to.Send(datatype.Args(load, key, int64(1), v.Header()))
		}
		if err == nil {
			v.Chunks(datatype.PartBytesGoal, func(position int64, chunk []byte) bool {
				err = to.Send(datatype.Args(load, key, position+int64(len(chunk))+1, chunk))
				return err == nil
			})
		}
		return err
	}
}

// Errors of the commands of cuckoo filters, which Loader has for all types.
const (
	ErrNotFound = "ERR not found"
	ErrExists   = "ERR item exists"
	ErrPosition = "Invalid position"
)

// Loader returns the executor of a command like CF.LOADCHUNK; see Importer.
func Loader[T interface {
	Chunked
	comparable
}](create func(gen uint32) T, event string) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		key, data := c.Args[1], c.Args[3]
		iterator, ok := command.ParseInt(c.Args[2])
		if !ok || iterator == 0 {
			r.Error(ErrPosition)
			return
		}
		tx.Spend(len(data) / StepBytes)
		it, v, ok := engine.Find[T](tx, key, r)
		switch {
		case !ok:
		case iterator == 1 && it != nil:
			r.Error(ErrExists)
		case iterator == 1:
			loadHeader(tx, key, create(tx.State.Gen), data, event, r)
		case it == nil:
			r.Error(ErrNotFound)
		case tx.Overwrite(v.MemUsage(), r):
			v = engine.Writable(tx, v, nil)
			if len(data) == 0 || iterator < 0 || !v.WriteChunk(iterator-int64(len(data))-1, data) {
				r.Error("Couldn't load chunk!")
				return
			}
			Store(tx, key, it, v, event)
			r.Simple("OK")
		}
	}
}

func loadHeader(tx *engine.Tx, key []byte, v Chunked, header []byte, event string, r command.Reply) {
	switch err := v.ReadHeader(header); {
	case errors.Is(err, ErrMalformed):
		r.Error("Invalid header")
	case err != nil:
		r.Error("ERR " + err.Error())
	default:
		Create(tx, key, v, event, r)
	}
}

// InternalLoad describes the command with which an import builds a large value of a type for which RedisBloom has no
// such command. Redis replicas would skip it and go on. So they get the whole value after each chunk, or are
// resynchronized if that would be too much.
func (g Group) InternalLoad(name string, run engine.Executor) engine.Command {
	const wholeBytesMax = 8 << 20
	c := g.Write(name+" key iterator:integer data", 4, command.DenyOOM, run,
		"Loads a part of a large value during an import.", "O(N) for a chunk of N bytes")
	resynchronize := func(tx *engine.Tx, _ *command.Call) { tx.State.Propagation.Failed = true }
	return c.Amplifying().WithPropagation(PropagateWhole(wholeBytesMax, resynchronize))
}

// PropagateWhole returns a rule that sends the changed value as a whole, unless it is larger than bytesMax.
func PropagateWhole(bytesMax int, otherwise engine.PropagationRule) engine.PropagationRule {
	return func(tx *engine.Tx, c *command.Call) {
		if tx.State.At(tx.State.Propagation.Modified[0]).Value().Obj.(store.Collection).MemUsage() <= bytesMax {
			tx.State.PropagateModified()
		} else {
			otherwise(tx, c)
		}
	}
}
