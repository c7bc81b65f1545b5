package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	stores "github.com/redoubtdb/redoubt/internal/base/files/objstore/connect"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// rewriteDigests changes each digest in the archive of an idle cluster. The segments are written anew, so that their
// checksums hold and only the comparison of the digests can fail.
func rewriteDigests(t *testing.T, dir string, change func(sum string) string) {
	ctx := t.Context()
	store, err := stores.Open("file://" + dir)
	testenv.Must(t, err)
	catalog, err := archive.Load(ctx, store)
	testenv.Must(t, err)
	timeline, old := catalog.Clusters[0].Shards[0].Timelines[0], archivedSegments(t, dir)

	start := timeline.Bases[0].Point
	batch, digests := archive.Writer{Store: store, Run: timeline.Head}.NewBatch(start), 0
	for block, err := range (archive.Reader{Store: store}).Blocks(ctx, timeline, start) {
		testenv.Must(t, err)
		for _, e := range block.Entries {
			e.Data = bytes.Clone(e.Data)
			testenv.Must(t, batch.Add(e))
		}
		for _, d := range block.Digests {
			d.Sum = change(d.Sum)
			if batch.AddDigest(d) {
				digests++
			}
		}
	}
	if digests == 0 {
		t.Fatal("the archive has no digest")
	}
	for _, path := range old {
		testenv.Must(t, os.Remove(path))
	}
	_, err = batch.Put(ctx)
	testenv.Must(t, err)
}

func TestRevertRefusesAWrongDigest(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		dir := bed.newDir()
		n := formCluster(bed, 2, "--archive-url", "file://"+dir, "--compare-interval", "2")[0]
		write := func(value string) (after string) {
			n.awaitReply("OK", "SET", "k", value)
			time.Sleep(2 * uploadPause)
			defer time.Sleep(uploadPause)
			return time.Now().Format(time.RFC3339)
		}
		write("first")
		since, until := write("good"), write("bad")
		n.expect("OK", "SET", "other", "v")
		n.expect("OK", "CONFIG", "SET", "compare-interval", "0")
		time.Sleep(2 * uploadPause)

		rewriteDigests(t, dir, func(sum string) string { return sum + "0" })
		revert := []string{"revert", "--keys", "k", "--since", since, "--until", until, "--yes"}
		n.expectTool(1, revert, "may not be what the cluster had")
		n.expect("bad", "GET", "k")

		// No flag lets a revert go on, but a restore of the same keys has one.
		restore := []string{"restore", "--to-time", since, "--keys", "k", "--as", "old:*", "--yes"}
		n.expectTool(1, restore, "--accept-wrong-data")
		n.expect("0", "EXISTS", "old:k")
		n.expectTool(0, append(restore, "--accept-wrong-data"), "may not be what the cluster had")
		n.expect("good", "GET", "old:k")

		time.Sleep(uploadPause)
		rewriteDigests(t, dir, func(sum string) string { return strings.TrimSuffix(sum, "0") })
		n.expectTool(0, revert)
		n.expect("good", "GET", "k")
	})
}
