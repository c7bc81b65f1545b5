package archive_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestNamesOfNotes(t *testing.T) {
	store := &s3test.Memory{}
	sign := archive.Sign{
		At: 1766000000123, Run: "0a1b2c3d4e5f", Timeline: "ffeeddccbbaa", Every: 5 * time.Minute,
		Last: archive.Point{Index: 77, Time: 1765000000000, Mark: 0xabc}, Through: 1766000000100,
	}
	drill := archive.Drill{At: 1766000000999, Took: 1500 * time.Millisecond, MemoryBytes: 1 << 20, Passed: true}
	receipt := archive.Receipt{Run: "0a1b2c3d4e5f", Index: 70, Bytes: 4096}
	for _, n := range []archive.Note{sign, drill, receipt, archive.NoteDamage("a")} {
		testenv.Must(t, archive.PutNote(t.Context(), store, "s", n))
	}
	want := []string{
		"v1/s/0-notes/0a1b2c3d4e5f-0000000000000070-4096.read",
		"v1/s/0-notes/1766000000123-0a1b2c3d4e5f-ffeeddccbbaa-300000-77-1765000000000-abc-1766000000100.alive",
		"v1/s/0-notes/1766000000999-1500-1048576-passed.drill",
		"v1/s/0-notes/d24ec4f1a98c6e5b.bad",
	}
	if got := store.Names(""); !slices.Equal(got, want) {
		t.Errorf("names %q", got)
	}
	for _, unknown := range []string{"README", "1-2.alive", "x.drill", "1766000000999.later"} {
		testenv.Must(t, store.Put(t.Context(), "v1/s/0-notes/"+unknown, nil))
	}
	notes, err := archive.LoadNotes(t.Context(), store, "s")
	testenv.Must(t, err)
	if !slices.Equal(notes.Signs, []archive.Sign{sign}) || !slices.Equal(notes.Drills, []archive.Drill{drill}) {
		t.Errorf("notes %+v", notes)
	}
	if all, err := archive.Load(t.Context(), store); err != nil || len(all.Clusters) != 0 {
		t.Errorf("notes alone make a cluster: %+v, %v", all, err)
	}
}
