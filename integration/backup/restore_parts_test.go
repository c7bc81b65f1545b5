package backup

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const restoredLibrary = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"

func TestRestoreNamesWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	url := objstore.FolderURL(t.TempDir())
	old := testcluster.Start(t, testnode.ArchivingTo(url))
	testnode.AwaitArchive(t, old.Leader())
	old.Do("FT.CREATE", "people", "ON", "HASH", "PREFIX", "1", "user:", "SCHEMA", "name", "TAG")
	old.Do("FT.ALIASADD", "folk", "people")
	old.Do("FUNCTION", "LOAD", restoredLibrary)
	old.Do("HSET", "user:1", "name", "ann")
	old.Do("SET", "", "nameless")
	conn := old.Leader().Dial()
	talk.MustDo(t, conn, "ACL", "SETUSER", "root", "on", ">rootpw", "~*", "&*", "+@all")
	talk.MustDo(t, conn, "ACL", "SETUSER", "app", "on", ">apppw", "%R~user:*", "+@read", "(~x* &c +set)")
	talk.MustDo(t, conn, "AUTH", "root", "rootpw")
	talk.MustDo(t, conn, "ACL", "SETUSER", "default", "off")
	users := talk.MustDo(t, conn, "ACL", "LIST").Strings()
	talk.MustDo(t, conn, "FLUSHALL")
	position := awaitPosition(t, "FLUSHALL", url)

	fresh := testcluster.Start(t, testnode.ArchivingTo(url))
	testnode.AwaitArchive(t, fresh.Leader())
	restore := []string{"restore", "--addr", fresh.Leader().RespAddr, "--archive", url, "--before", position}
	testenv.Contains(t, operator.MustRun(t, append(restore, "--keys", "user:*", "--without-users")...),
		"left out: 3 users (app, default, root)", "left out: 1 function library (lib)", "left out: 1 search index (people)", "the default user was off")

	// Now it is empty again, but has a past of its own.
	fresh.Do("FLUSHALL")
	operator.MustFail(t, "(the cluster at --addr)", append(restore, "--only-missing", "--yes")...)
	restore = append(restore, "--cluster", respclient.ParseInfo(talk.MustDo(t, conn, "INFO", "raft").Str)["raft_cluster_id"])
	testenv.Contains(t, operator.MustRun(t, append(restore, "--only-missing", "--functions", "--without-users")...), "2 keys restored")
	got := fmt.Sprint(fresh.Do("FT.SEARCH", "folk", "@name:{ann}").Elems[0].Int, fresh.Do("FCALL", "one", "0").Int,
		fresh.Do("GET", "").Str, fresh.Do("ACL", "USERS").Strings())
	if got != "1 1nameless[default]" {
		t.Error(got)
	}

	addr := fresh.Leader().RespAddr // The restore ends the connections that have given no password.
	operator.MustRun(t, append(restore, "--users", "--yes")...)
	conn = talk.Dial(t, addr)
	if v, _ := conn.Do("GET", "user:1"); !strings.HasPrefix(v.Str, "NOAUTH") {
		t.Errorf("without a login: %v", v)
	}
	talk.MustDo(t, conn, "AUTH", "root", "rootpw")
	if got := talk.MustDo(t, conn, "ACL", "LIST").Strings(); !slices.Equal(got, users) {
		t.Errorf("the users are %q, not %q", got, users)
	}
}

func TestRestoreKeysFromABackup(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	file, addr := filepath.Join(t.TempDir(), "backup.rdb"), c.Leader().RespAddr
	names := []string{"", "a b", "a,b", "{}", "[x", "\x00\xff\r\n", "redoubt:import:part", "redoubt:import:part{3}"}
	for _, name := range names {
		c.Do("SET", name, "good", "PXAT", "9223372036854775807")
	}
	c.Do("JSON.SET", "doc", "$", `{"a":1}`)
	// A large value is sent in parts, under another name.
	large, lapsing := incompressible(testenv.Size(10, 5<<20)), []string{"small", "large", "fields"}
	c.Do("SET", "{3}stays", large)
	c.Do("MSET", "small", "good", "large", large)
	c.Do("HSET", "fields", "f", "good")
	end := time.Now().Add(testenv.Size(time.Second, 3*time.Second))
	c.Do("PEXPIREAT", "small", fmt.Sprint(end.UnixMilli()))
	c.Do("PEXPIREAT", "large", fmt.Sprint(end.UnixMilli()))
	c.Do("HPEXPIREAT", "fields", fmt.Sprint(end.UnixMilli()), "FIELDS", "1", "f")
	operator.MustRun(t, "backup", "--addr", addr, "-o", file)
	if !time.Now().Before(end) { // The machine was so slow that the backup has them as expired.
		lapsing = nil
	}
	for _, name := range slices.Concat(names, lapsing, []string{"doc", "{3}stays", "later"}) {
		c.Do("SET", name, "bad")
	}

	restore := []string{"restore", file, "--addr", addr}
	testenv.Contains(t, operator.MustRun(t, append(restore, "--dry-run")...), "dry run")
	testenv.Contains(t, operator.MustRun(t, append(restore, "--dry-run", "--keys", "a?b")...), "2 keys of cluster")
	operator.MustFail(t, "holds data", append(restore, "--keys", "doc")...)
	operator.MustRun(t, append(restore, "--keys", "doc", "--yes")...)
	if doc, other := c.Do("JSON.GET", "doc").Str, c.Do("GET", "a b").Str; doc != `{"a":1}` || other != "bad" {
		t.Errorf("%q, %q", doc, other)
	}
	c.Await("the deadlines have passed", func() bool { return time.Now().After(end) })
	operator.MustRun(t, append(restore, "--keys", "*", "--yes", "--lose-living-keys")...)
	for _, name := range names {
		if got := c.Do("GET", name).Str; got != "good" {
			t.Errorf("%q is %q", name, got)
		}
	}
	for _, name := range lapsing {
		if c.Do("EXISTS", name).Int != 0 {
			t.Errorf("%q has not expired", name)
		}
	}
	if c.Do("GET", "{3}stays").Str != large || c.Do("GET", "later").Str != "bad" {
		t.Error("a key is wrong")
	}
}

func incompressible(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return string(b)
}
