//go:build moveitems

package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestCommandsKeepNoSegmentAlive runs every script. After each write, nothing may point into the segments that the
// items were in before, because a value that aliased another item's bytes would keep a whole segment for good.
//
//test:checkptr
func TestCommandsKeepNoSegmentAlive(t *testing.T) {
	for _, s := range loadScripts(t) {
		if !s.Server {
			t.Run(s.Name, func(t *testing.T) {
				_, err := s.Run(aliasTarget{machineTarget{newReplicas(t)}})
				testenv.Must(t, err)
			})
		}
	}
}

// TestGrownValuesKeepNoSegmentAlive takes a small value of each type out of its item in many ways.
func TestGrownValuesKeepNoSegmentAlive(t *testing.T) {
	many := ""
	for i := range 600 {
		many += fmt.Sprintf(" %d %d", i, i+1000)
	}
	texts := strings.NewReplacer("MANY", many, "MID", strings.Repeat("m", 100), "LONG", strings.Repeat("l", 9000))
	moves := []string{"RENAME k LONG", "RENAMENX k LONG", "COPY k LONG", "MOVE k 1", "EXPIRE k 100"}
	for create, changes := range map[string][]string{
		"SET k value":      {"APPEND k LONG", "SETRANGE k 100000 x", "SETBIT k 90000 1", "BITOP OR LONG k"},
		"HSET k a MID b 2": {"HSET k c LONG", "HSET k MANY", "HEXPIRE k 100 FIELDS 1 a", "HSET k LONG 1"},
		"HSET k a 1 b 2":   {"HSET k c LONG", "HSET k MANY", "HEXPIRE k 100 FIELDS 1 a"},
		"ZADD k 1 a 2 b":   {"ZADD k 3 MID", "ZADD k MANY", "ZUNIONSTORE LONG 1 k", "ZRANGESTORE LONG k 0 -1"},
		"SADD k a b":       {"SADD k LONG", "SADD k MANY", "SUNIONSTORE LONG k", "SMOVE k LONG a", "SORT k ALPHA STORE LONG"},
		"SADD k 1 2":       {"SADD k LONG", "SADD k MANY", "SINTERSTORE LONG k", "ZUNIONSTORE LONG 1 k"},
		"RPUSH k a MID": {
			"RPUSH k LONG", "LPUSH k LONG", "RPUSH k MANY", "LSET k 0 LONG", "LINSERT k AFTER a LONG", "LMOVE k LONG LEFT LEFT",
		},
		`JSON.SET k $ {"a":"MID","b":["MID",{"c":"d"}]}`: {
			`JSON.SET k $.e "LONG"`, `JSON.ARRAPPEND k $.b "LONG"`, `JSON.STRAPPEND k $.a "LONG"`, `JSON.MERGE k $ {"e":"LONG"}`,
		},
	} {
		for _, change := range slices.Concat(changes, moves) {
			t.Run(create+","+change, func(t *testing.T) {
				c := aliasConn{&machineConn{r: newReplicas(t), proto: 2}}
				for _, line := range []string{create, change} {
					if v, _ := c.Do(strings.Fields(texts.Replace(line))...); v.IsError() {
						t.Fatal(v.Str)
					}
				}
			})
		}
	}
}

// Without this, the other tests of this build would not reach strings that are too long for a segment.
func TestLongStringsMove(t *testing.T) {
	c := &machineConn{r: newReplicas(t), proto: 2}
	address := func(args ...string) *byte {
		_, err := c.Do(args...)
		testenv.Must(t, err)
		core, key := &c.r.m[0].core, []byte("k")
		return &store.UnsafeBytes(core.DBs[0].Get(core.Hash.Sum(key), key).Value().Text())[0]
	}
	if address("SET", "k", strings.Repeat("v", 16<<10)) == address("SET", "other", "v") {
		t.Error("the string has stayed where it was")
	}
}

func cloneStrings(v *respclient.Value) {
	v.Str = strings.Clone(v.Str)
	for i := range v.Elems {
		cloneStrings(&v.Elems[i])
	}
}

type aliasTarget struct{ machineTarget }

func (t aliasTarget) Open() (replytest.Conn, error) {
	return aliasConn{&machineConn{r: t.r, proto: 2}}, nil
}

type aliasConn struct{ *machineConn }

// watchedKeysMax is a database that moves completely after each entry.
const watchedKeysMax = 100

func (c aliasConn) Do(args ...string) (respclient.Value, error) {
	r := c.r
	m, index := r.m[0], r.index
	var before []weak.Pointer[store.Item]
	if ks := m.core.DBs[min(c.db, len(m.core.DBs)-1)]; ks.Keys <= watchedKeysMax {
		for it := range ks.Each {
			if it.Big() == nil {
				before = append(before, weak.Make(it))
			}
		}
	}
	v, err := c.machineConn.Do(args...)
	cloneStrings(&v)
	if r.index == index {
		return v, err
	}
	m.writeTx = engine.Tx{} // It keeps a few items, however many it has seen.
	alive := func(p weak.Pointer[store.Item]) bool { return p.Value() != nil }
	for round := 0; slices.ContainsFunc(before, alive); round++ {
		if round == 3 { // The pools are empty after two collections.
			r.t.Fatalf("%.200q keeps a segment alive", args)
		}
		runtime.GC()
	}
	return v, err
}
