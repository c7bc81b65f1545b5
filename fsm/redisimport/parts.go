package redisimport

import (
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/typeregistry"
	"github.com/redoubtdb/redoubt/fsm/slots"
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
func (f *File) sendInParts(name []byte, deadline int64) error {
	temp := f.o.Temp
	f.name = name
	if f.o.TempInSlot {
		temp += hashTag(slots.Of(name))
	}
	err := f.call("DEL", temp)
	if err == nil {
		err = f.value(temp)
	}
	if err == nil {
		err = f.r.Err()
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
	last := &Call{DB: f.db, Key: name, Args: datatype.Args(rename, temp, name), Barrier: true, Expires: deadline != 0}
	last.Deadline = deadline
	if err := f.take(last); err != nil {
		return err
	}
	return f.call("DEL", temp) // in case RENAMENX found an existing key
}

func (f *File) value(temp string) error {
	t := typeregistry.Of(f.r)
	if t == nil {
		return fmt.Errorf("%w: a value of type %d", ErrCorrupt, f.r.Type())
	}
	return t.Import(f.r, temp, partSink{f})
}

// partSink passes on the commands that build the current key.
type partSink struct{ f *File }

func (s partSink) Send(args [][]byte) error {
	return s.f.take(&Call{DB: s.f.db, Key: s.f.name, Args: args})
}

func (s partSink) SendWithNext(args [][]byte) error {
	return s.f.take(&Call{DB: s.f.db, Key: s.f.name, Args: args, WithNext: true})
}
