package powerfs

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Each script begins with the file "a" and the folder "d". The first outcome is the one that loses all it can.
func TestWhatACutLeaves(t *testing.T) {
	for script, want := range map[string][]string{
		"write a new":         {"a:old", "a:new"},
		"write a new, sync .": {"a:old", "a:new"},
		"write a new, sync a": {"a:new"},
		"write a o":           {"a:old", "a:o"},
		"write b x, sync b":   {"a:old", "a:old b:x"},
		"write b x, sync .":   {"a:old b:", "a:old b:x", "a:old b:\x00"},
		"write a new, write b x, sync b, rename b a": {"a:old", "a:x", "a:old b:x", "a:new b:x", "a:new"},
		"remove a":                              {"a:old", ""},
		"remove a, sync .":                      {""},
		"write b x, sync b, rename b a":         {"a:old", "a:x", "a:old b:x"},
		"write b x, sync b, remove a":           {"a:old", "b:x", "", "a:old b:x"},
		"rename a d/a, sync d":                  {"a:old", "d/a:old"},
		"rename a d/a, sync d, sync .":          {"d/a:old"},
		"write a new, kill .":                   {"a:old", "a:new"},
		"write a new, kill ., sync a":           {"a:new"},
		"write a new, fail a, sync a":           {"a:old", "a:new"},
		"write b x, sync b, rename b a, sync .": {"a:x"},
	} {
		var got []string
		for _, im := range run(t, script).Cuts() {
			files := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%s", im.files), "map["), "]")
			if !slices.Contains(got, files) {
				got = append(got, files)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
}

func run(t *testing.T, script string) Moment {
	dir := dirfd.ByName(t.TempDir())
	testenv.Must(t, errors.Join(os.WriteFile(dir.Join("a").String(), []byte("old"), 0o600), dir.Join("d").Mkdir()))
	disk := New(t, dir.String())
	for step := range strings.SplitSeq(script, ", ") {
		words := strings.Fields(step)
		switch path := dir.Join(words[1]); words[0] {
		case "write":
			testenv.Must(t, os.WriteFile(path.String(), []byte(words[2]), 0o600))
		case "sync":
			testenv.Must(t, path.Sync())
		case "rename":
			testenv.Must(t, path.Rename(dir.Join(words[2])))
		case "remove":
			testenv.Must(t, path.Remove())
		case "kill":
			dir = dirfd.ByName(t.TempDir())
			disk = disk.Now().Resume(t, dir.String())
		case "fail":
			disk.FailSyncs(syscall.EIO)
			testenv.Contains(t, fmt.Sprint(path.Sync()), syscall.EIO.Error())
			disk.FailSyncs(nil)
		}
	}
	return disk.Now()
}
