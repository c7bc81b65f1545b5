package fsm

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func TestPayloadsOfLevel19(t *testing.T) {
	const format = "ERR Bad data format"
	r, old := newReplicas(t), replicasAt(t, release.Level120)
	for _, v := range rdbtest.NewestValues() {
		if v.Only == "file" {
			continue
		}
		restore := []string{"RESTORE", "k", "0", v.Payload(), "REPLACE"}
		old.expectError(cmdutil.ErrDumpChecksum, restore...)
		if v.Lacking != "" {
			r.expectError(format+" (not supported: "+v.Lacking+")", restore...)
			continue
		}
		r.run(restore...)
		read := []string{"HGET", "k", "name"}
		if rdb.Type(v.Type) == rdb.Bitmap {
			read = []string{"GET", "k"}
		}
		if got := r.run(read...).Str; got != v.Texts[len(v.Texts)-1] {
			t.Errorf("%s: %.40q", v.Name, got)
		}
		for cut := 0; cut < len(v.Body); cut += 1 + cut/16 {
			r.expectError(format, "RESTORE", "cut", "0", rdbtest.Seal(append([]byte{v.Type}, v.Body[:cut]...), v.Version))
		}
	}
	r.expect("RESTORE valkey 0", "OK", rdbtest.Seal([]byte("\x00\x01v"), 81))
	for _, version := range []int{18, 82} {
		r.expectError(cmdutil.ErrDumpChecksum, "RESTORE", "later", "0", rdbtest.Seal([]byte("\x00\x01v"), version))
	}
}

func TestRestoreRefusesDamagedBitmaps(t *testing.T) {
	r := newReplicas(t)
	for _, body := range [][]byte{
		rdbtest.Bitmap(1, 12346, 0, 1, 0, 0, 0, 16, 0, 8),                   // a bit behind the end
		rdbtest.Bitmap(8192, 12346, 0, 1, 0, 1, 0, 16, 0, 0),                // a block behind the end
		rdbtest.Bitmap(1<<20, 12346, 0, 2, 0, 1, 0, 1, 0, 0, 0, 0, 0, 5, 6), // a block twice
		rdbtest.Bitmap(1, 12346, 0, 0xFFFF, 0xFFFF),
		rdbtest.Bitmap(1, 12345, 0, 0, 0),
		rdbtest.Bitmap(1, 12346, 0, 0, 0, 0),
	} {
		r.expectError("ERR Bad data format", "RESTORE", "k", "0", rdbtest.Seal(append([]byte{byte(rdb.Bitmap)}, body...), 17))
	}
}
