package redisimport

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/typeregistry"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// hashTag returns a hash tag of a slot. The key itself cannot serve as one, since it may contain braces. Every slot has
// a number below 110,000, so the search is short compared with sending a large value.
func hashTag(slot int) string {
	var digits []byte
	for n := int64(0); ; n++ {
		if digits = strconv.AppendInt(digits[:0], n, 10); slots.Of(digits) == slot {
			return "{" + string(digits) + "}"
		}
	}
}

// sendInParts builds a large value under the temporary key and then renames it, so clients never see it incomplete.
func (f *File) sendInParts(rec *rdb.Record) error {
	temp, name, deadline := f.o.Temp, rec.Name, rec.Deadline
	f.name = name
	if f.o.TempInSlot {
		temp += hashTag(slots.Of(name))
	}
	err := f.call("DEL", temp)
	parts := &partSink{f: f}
	if err == nil {
		err = f.value(temp, parts)
	}
	if errors.As(err, new(unsupportedError)) {
		return cmp.Or(f.call("DEL", temp), err)
	}
	if err == nil && deadline != 0 {
		err = f.call("PEXPIREAT", temp, deadline)
	}
	if err != nil {
		return err
	}
	rename := "RENAMENX"
	if f.o.Replace {
		rename = "RENAME"
	}
	last := &Call{DB: f.db, Key: name, Args: datatype.Args(rename, temp, name), Barrier: true}
	last.Deadline, last.Expires, last.Protected = deadline, deadline != 0 || parts.expires, rec.Protected
	last.Lacks = f.lacks
	if err := f.take(last); err != nil {
		return err
	}
	return f.call("DEL", temp) // in case RENAMENX found an existing key
}

// value builds the current value under the key temp. An unsupportedError comes only once the whole value has been read.
func (f *File) value(temp string, parts *partSink) error {
	t := typeregistry.Of(f.r)
	if t == nil {
		return fmt.Errorf("%w: a value of type %d", ErrCorrupt, f.r.Type())
	}
	if err := cmp.Or(t.Import(f.r, temp, parts), f.r.Err(), f.checkMemberDeadlines()); err != nil {
		return err
	}
	for field, at := range f.r.MemberDeadlines() {
		if err := parts.Send(datatype.Args("HPEXPIREAT", temp, at, "FIELDS", "1", field)); err != nil {
			return err
		}
	}
	return cmp.Or(f.r.Err(), parts.unsupported)
}

// partSink passes on the commands that build the current key.
type partSink struct {
	f *File
	// expires is set once a field has a deadline, because a hash ends with its last field.
	expires bool
	// unsupported says why the value cannot be held. The rest of its commands is dropped.
	unsupported error
}

func (s *partSink) Send(args [][]byte) error { return s.send(&Call{Args: args}) }

func (s *partSink) SendWithNext(args [][]byte) error {
	return s.send(&Call{Args: args, WithNext: true})
}

func (s *partSink) send(c *Call) error {
	if string(c.Args[0]) == "HPEXPIREAT" {
		s.expires = true
		if at, _ := strconv.ParseInt(string(c.Args[2]), 10, 64); at > store.FieldDeadlineMax {
			s.unsupported = errLateField
		}
	}
	if s.unsupported != nil {
		return nil
	}
	c.DB, c.Key = s.f.db, s.f.name
	return s.f.take(c)
}
