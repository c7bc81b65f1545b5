package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestChecksumCoversTheWholeEntry(t *testing.T) {
	for part, damage := range map[string]func(*raft.Log){
		"index":     func(l *raft.Log) { l.Index++ },
		"term":      func(l *raft.Log) { l.Term++ },
		"type":      func(l *raft.Log) { l.Type++ },
		"data":      func(l *raft.Log) { l.Data[len(l.Data)-1]++ },
		"extension": func(l *raft.Log) { l.Extensions[0]++ },
		"trailer":   func(l *raft.Log) { l.Extensions = nil },
	} {
		l := raft.Log{Index: 5, Term: 2, Data: []byte("data")}
		l.Extensions = appendTrailer([]byte("x"), &l, []byte("x"))
		testenv.Must(t, stripTrailer(5, new(l)))
		if stripTrailer(6, new(l)) == nil {
			t.Error("an entry is served in the place of another")
		}
		damage(&l)
		if stripTrailer(l.Index, &l) == nil {
			t.Errorf("an entry with damaged %s is served", part)
		}
	}
}

func TestLogMustReachItsMark(t *testing.T) {
	s := &logStore{raw: raft.NewInmemStore()}
	testenv.Must(t, s.raw.StoreLog(&raft.Log{Index: 5}))
	_, _, err := s.checkBounds(markSlot{index: 5})
	testenv.Must(t, err)
	if _, _, err := s.checkBounds(markSlot{index: 6}); !errors.Is(err, ErrDamaged) {
		t.Errorf("a node starts on a log that lacks a durable entry: %v", err)
	}
}
