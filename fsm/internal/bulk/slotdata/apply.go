package slotdata

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Apply applies records to the hidden keys of a move. level and sizes are the source's. After an error the slots hold
// valid but incomplete data, the same on every node. Keys of other slots are never touched.
func Apply(s *engine.State, set *slots.Set, level uint32, sizes store.SizeRule, records []byte) (err error) {
	// This state shares only the keys with s, so no listener, replica, blocked client or WATCH notices the changes.
	quiet := &engine.State{Level: level, Gen: s.Gen, Data: engine.Data{
		Seq: s.Seq, DBs: s.DBs, Hash: s.Hash, Sizes: sizes, Created: new(engine.CreationTable), Blocked: engine.NewBlockedCalls(),
	}}
	quiet.Eviction.Store(s.Eviction.Load())
	defer func() {
		s.Seq = quiet.Seq
		if p := recover(); p == engine.ErrOutsideSlots {
			err = engine.ErrOutsideSlots
		} else if p != nil {
			// The error enters the replicated state, and the text of a panic may differ between builds.
			s.LastPanic.Store(new(fmt.Sprintf("batch of a move: %v", p)))
			err = errMalformed
		}
	}()
	a := applier{Decoder: store.Decoder{Rest: records}}
	for len(a.Rest) > 0 && err == nil {
		a.tx.Begin(quiet, 0)
		a.tx.Clock, a.tx.Confined = s.Now, set
		err = a.applyRecord()
		if a.Bad {
			err = errMalformed
		}
	}
	return err
}

// applier decodes and applies records. Outside a call tx.Now is 0, so nothing expires.
type applier struct {
	store.Decoder
	tx   engine.Tx
	call command.Call
}

func (a *applier) applyRecord() error {
	record, db := a.Uvarint(), a.Small()
	if db >= len(a.tx.State.DBs) {
		return fmt.Errorf("the source uses database %d, but the target has only %d databases", db, len(a.tx.State.DBs))
	}
	a.tx.SelectDB(db)
	switch record {
	case recordPart:
		a.addPart()
	case recordCall:
		return a.runCall()
	case recordRemove:
		if it := a.tx.Peek(a.Bytes()); it != nil {
			a.tx.Delete(it)
		}
	case recordFields:
		a.removeFields()
	case recordCount:
		if want, have := a.Uvarint(), countKeys(a.tx.Keyspace, a.tx.Confined); uint64(have) != want {
			return fmt.Errorf("the target has %d keys of the slots in database %d, but the source has %d", have, db, want)
		}
	default:
		a.Bad = true
	}
	return nil
}

func (a *applier) addPart() {
	key, deadline, access := a.Bytes(), int64(a.Uvarint()), uint32(a.Uvarint())
	if a.Bad = a.Bad || deadline < 0; a.Bad {
		return
	}
	s, ks, hash := a.tx.State, a.tx.Keyspace, a.tx.HashOf(key)
	v := store.ReadPart(&a.Decoder, ks.Get(hash, key), s.Gen)
	if a.Bad = a.Bad || !a.tx.HasLevel(v.Kind().Type().Level); a.Bad {
		ks.Remove(hash, store.UnsafeString(key), s.Gen)
		return
	}
	it := store.NewItem(store.UnsafeString(key), v, deadline, s.Gen)
	s.Seq++
	it.Version = s.Seq
	it.Access.Store(access)
	ks.Put(hash, it)
}

func (a *applier) removeFields() {
	key := a.Bytes()
	it, h, _ := engine.Find[*store.Hash](&a.tx, key, command.Discard)
	if a.Bad = a.Bad || h == nil; a.Bad {
		return
	}
	h = engine.Writable(&a.tx, h, store.NewHash)
	for range a.Count() {
		h.Remove(&a.tx, store.UnsafeString(a.Bytes()))
	}
	a.tx.Store(key, it, h)
}

func (a *applier) runCall() error {
	tx, c := &a.tx, &a.call
	flags := a.Uvarint()
	tx.Now = int64(a.Uvarint())
	tx.Clock, tx.LFURand = tx.Now, tx.State.Seq
	if flags&callRandom != 0 {
		tx.Seed = a.Uvarint()
	}
	if flags&callServed != 0 {
		tx.Attempt, tx.Ready = engine.AttemptRetry, store.UnsafeString(a.Bytes())
	}
	c.DB, c.Args = tx.DB, c.Args[:0]
	for range a.Count() {
		arg := a.Bytes()
		c.Args = append(c.Args, arg[:len(arg):len(arg)])
	}
	if a.Bad || len(c.Args) == 0 || tx.Clock < 0 || flags > callRandom|callServed {
		return errMalformed
	}
	c.Spec = engine.Table.Lookup(c.Args)
	if !engine.Executable(c) || !engine.WritesKeys(c.Spec) || !tx.HasLevel(c.Spec.Level) {
		return fmt.Errorf("the target cannot apply the command %s", unicode15.Quote(c.Args[0], 40))
	}
	engine.CommandOf(c.Spec).Run(tx, c, command.Discard)
	return nil
}
