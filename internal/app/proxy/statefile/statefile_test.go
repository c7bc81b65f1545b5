package statefile

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var (
	owner   = Owner{Nodes: []string{"b:1", "a:1"}, Listen: []string{"127.0.0.1:6379"}}
	rosters = []members.Roster{{Cluster: "x.2.5", FirstShard: "x", Members: map[string]string{"n4": "d:2"}}}
)

// The name and the text of version 1, which later releases must read.
const (
	goldenName = "members-c1a37923ca2fb00f.json"
	golden     = `{"version": 1, "nodes": ["b:1", "a:1"], "tls": false, "listen": ["127.0.0.1:6379"],
"shards": [{"cluster": "x.2.5", "first_shard": "x", "members": {"n4": "d:2"}}]}`
)

func open(t *testing.T, dir string, o Owner) *File {
	t.Helper()
	f, err := Open(dir, o)
	testenv.Must(t, err)
	return f
}

func expect(t *testing.T, f *File, want []members.Roster) {
	t.Helper()
	if got, err := f.Load(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestFileIsReadOrReplaced(t *testing.T) {
	for text, problem := range map[string]string{
		golden: "",
		"\ufeff" + strings.ReplaceAll(golden, "\n", "\r\n"): "",
		"":                           "damaged",
		golden[:len(golden)-5]:       "damaged",
		strings.Repeat("\x00", 4096): "damaged",
		strings.Repeat(" ", fileBytesMax) + golden:   "damaged",
		strings.Replace(golden, ": 1,", ": 2,", 1):   "version 2",
		strings.Replace(golden, `"a:1"`, `"c:1"`, 1): "other --nodes",
	} {
		dir := t.TempDir()
		testenv.Must(t, os.WriteFile(filepath.Join(dir, goldenName), []byte(text), 0o600))
		f := open(t, dir, owner)
		if problem != "" {
			if got, err := f.Load(); got != nil || err == nil || !strings.Contains(err.Error(), problem) {
				t.Errorf("want %q, got %+v, %v", problem, got, err)
			}
			testenv.Must(t, f.Save(rosters))
		}
		expect(t, f, rosters)
	}
}

func TestMemoryBelongsToOneListOfNodes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	testenv.Must(t, open(t, dir, owner).Save(rosters))
	expect(t, open(t, dir, Owner{Nodes: []string{"a:1", "b:1"}}), rosters)
	expect(t, open(t, dir, Owner{Nodes: owner.Nodes, TLS: true}), nil)

	neighbour := open(t, dir, Owner{Nodes: []string{"z:1"}, Listen: []string{"127.0.0.1:6380"}})
	expect(t, neighbour, nil)
	testenv.Must(t, neighbour.RemoveFormer())
	testenv.Must(t, neighbour.Save(rosters))
	expect(t, open(t, dir, owner), rosters)

	edited := open(t, dir, Owner{Nodes: []string{"a:1"}, Listen: owner.Listen})
	expect(t, edited, nil)
	testenv.Must(t, edited.RemoveFormer())
	expect(t, open(t, dir, owner), nil)
	expect(t, neighbour, rosters)
}

func TestFolderMustBeWritable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	testenv.Must(t, os.WriteFile(file, nil, 0o600))
	if _, err := Open(file, owner); err == nil {
		t.Error("a file passes for a folder")
	}
}
