package storage

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func randomVector(seed int) string {
	rng, elements := rand.New(rand.NewPCG(uint64(seed), 0)), make([]float32, 64)
	for i := range elements {
		elements[i] = float32(rng.NormFloat64())
	}
	blob, _ := binary.Append(nil, binary.LittleEndian, elements) // It takes any slice of numbers.
	return string(blob)
}

// A graph that was loaded has no changes to save, so its file stays the same one. One that was linked again is saved.
func TestGraphSurvivesRestartUnlessDamaged(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Leader()
	conn := n.Dial()
	for i := range 256 {
		_, err := conn.Do("HSET", fmt.Sprint("v:", i), "v", randomVector(i))
		testenv.Must(t, err)
	}
	n.Do(strings.Fields("FT.CREATE notes SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 64 DISTANCE_METRIC COSINE")...)
	searchAndStop := func() (path string, file os.FileInfo) {
		c.Await("the vectors are linked", func() bool {
			v, err := n.Try("FT.INFO", "notes")
			return err == nil && v.Fields()["indexing"] == "0" && v.Fields()["unlinked_vectors"] == "0"
		})
		hits := n.Do("FT.SEARCH", "notes", "*=>[KNN 1 @v $q]", "NOCONTENT", "PARAMS", "2", "q", randomVector(7), "DIALECT", "2")
		if got := hits.Strings(); len(got) != 2 || got[1] != "v:7" {
			t.Fatalf("the nearest is %q", got)
		}
		n.Term()
		paths, _ := filepath.Glob(filepath.Join(n.Dir, "cache", "*"))
		if len(paths) != 1 {
			t.Fatalf("the cache has %q", paths)
		}
		file, err := os.Stat(paths[0])
		testenv.Must(t, err)
		return paths[0], file
	}
	path, first := searchAndStop()
	n.Restart()
	if _, second := searchAndStop(); !second.ModTime().Equal(first.ModTime()) {
		t.Error("the graph was linked again")
	}
	testenv.Must(t, os.Truncate(path, first.Size()/2))
	n.Restart()
	if _, third := searchAndStop(); third.Size() <= first.Size()/2 {
		t.Error("the damaged graph was not replaced")
	}
}
