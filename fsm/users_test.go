package fsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/aclstate"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// All replicas enforce the caller's permissions inside scripts and for SORT's patterns.
func TestUsersInTheLog(t *testing.T) {
	r := newReplicas(t)
	r.run("SET", "b", "1")
	r.run("RPUSH", "a", "1")
	r.applyLines(EntryCalls, "setuser alice resetchannels on ~a* +@all -incr")
	for _, c := range []struct{ call, want string }{
		{`as alice EVAL return(redis.call("set","ab",1).ok) 0`, "OK"},
		{`as alice EVAL return(redis.call("set","b",2)) 0`, "ERR The user executing the script can't access"},
		{`as alice EVAL return(redis.call("incr","a")) 0`, "ERR The user executing the script can't run"},
		{`as alice EVAL return(redis.call("publish","c",2)) 0`, "ERR The user executing the script can't publish"},
		{`as alice EVAL return(tostring(redis.acl_check_cmd("get","a"))) 0`, "true"},
		{`as alice EVAL return(tostring(redis.acl_check_cmd("get","b"))) 0`, "false"},
		{`as alice EVAL return(tostring(redis.acl_check_cmd("config","get"))) 0`, "false"},
		{`as alice SORT a BY b*`, "ERR BY option of SORT denied"},
		{`as alice SORT a GET b*`, "ERR GET option of SORT denied"},
		{`as alice SORT a GET # STORE a1`, "ERR GET option of SORT denied"},
		{`as nobody EVAL return(redis.call("get","a")) 0`, "ERR The user executing the script can't run"},
		{`EVAL return(redis.call("set","b",3).ok) 0`, "OK"},
	} {
		if got := r.applyLines(EntryCalls, c.call)[0]; !strings.HasPrefix(strings.TrimPrefix(got, "(error) "), c.want) {
			t.Errorf("%s: %s", c.call, got)
		}
	}
	if v := r.run("GET", "b"); v.Str != "3" {
		t.Errorf("b is %v", v)
	}
	got := r.applyLines(EntryCalls, "setuser alice resetchannels allkeys allchannels +incr", `as alice EVAL return(redis.call("incr","b")) 0`,
		"deluser alice nobody default")
	if strings.Join(got, " ") != "OK 4 1" {
		t.Error(got)
	}
	r.agree()
}

// A script in a View runs with its user's permissions.
func TestReadsOfAUser(t *testing.T) {
	m := newMachine()
	mustApply(t, m, 1, entryOf(1, 0, []string{"SET", "b", "1"}, []string{acl.CallSet, "alice", "resetchannels", "on", "~a", "+@all"}))
	call := callOf("EVAL_RO", `return redis.call("get", "b")`, "0")
	for user, want := range map[string]string{"": "1", "alice": "ERR The user", "nobody": "ERR The user"} {
		rec := &replytest.Recorder{}
		m.View([]command.Call{call}, command.ReadOptions{User: user}, rec)
		if vs, _ := rec.Take(); !strings.HasPrefix(vs[0].Str, want) {
			t.Errorf("as %q: %v", user, vs[0])
		}
	}
}

func TestUsersInSnapshots(t *testing.T) {
	m := newMachine()
	plain := snapshotOf(t, m)
	if bytes.Contains(plain, []byte(aclstate.Field)) {
		t.Error("there are no users to write, and an older version does not know the field")
	}
	var emitted *acl.Users
	m.OnUsers(func(u *acl.Users) { emitted = u })
	mustApply(t, m, 7, entryOf(1, 0, []string{acl.CallSet, "alice", "allchannels", "on", "#" + acl.Hash("x"), `%R~"q`, "(+get ~a)", "+@read"},
		[]string{acl.CallSet, "default", "resetchannels", "-@dangerous"}))
	if emitted.Get("alice") == nil || emitted.Changed != 7 {
		t.Error("the listener was not called")
	}
	again := restored(t, snapshotOf(t, m))
	if again.Digest() != m.Digest() {
		t.Error("the digests differ")
	}
	back := again.users.All
	if back.Changed != 7 || len(back.All()) != 2 || back.Get("alice").CreatedIndex != 7 ||
		!back.Get("alice").Accepts(acl.Hash("x")) ||
		again.users.PermissionsOf("default") == nil {
		t.Errorf("%+v", back.Get("alice"))
	}
}
