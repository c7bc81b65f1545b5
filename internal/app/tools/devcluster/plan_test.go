package devcluster

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func TestDevOptions(t *testing.T) {
	given := func(string) bool { return true } // Explicit ports are not probed, so other listeners do not matter.
	for _, tc := range []struct {
		o    Options
		want string
	}{
		{Options{Port: 6379, RaftPort: 7379, Nodes: 3}, ""},
		{Options{Port: 6379, RaftPort: 7379, Nodes: 0}, "--nodes"},
		{Options{Port: 6379, RaftPort: 7379, Nodes: 8}, "--nodes"},
		{Options{Port: 65534, RaftPort: 7379, Nodes: 3}, "--port"},
		{Options{Port: 6379, RaftPort: 0, Nodes: 3}, "--raft-port"},
		{Options{Port: 7000, RaftPort: 7002, Nodes: 3}, "overlap"},
		{Options{Port: 7003, RaftPort: 7000, Nodes: 3}, ""},
		{Options{Port: 7003, RaftPort: 7000, HTTPPort: 7004, Nodes: 3}, "--http-port"},
		{Options{Port: 7003, RaftPort: 7000, Nodes: 3, Shards: 2}, "overlap"},
		{Options{Port: 6379, RaftPort: 7379, Nodes: 3, Shards: 17}, "--shards"},
		{Options{Port: 6379, RaftPort: 7379, StandalonePort: 6390, Nodes: 3}, ""},
		{Options{Port: 6379, RaftPort: 7379, StandalonePort: 6381, Nodes: 3}, "--standalone-port"},
		{Options{Port: 6379, RaftPort: 7379, HTTPAPIPort: 8079, Nodes: 3}, ""},
		{Options{Port: 6379, RaftPort: 7379, HTTPAPIPort: 7377, Nodes: 3}, "--http-api-port"},
		{Options{Port: 6379, RaftPort: 7379, HTTPAPIPort: 8079, Nodes: 3, Shards: 2}, "several shards"},
	} {
		tc.o.Dir, tc.o.Shards = t.TempDir(), cmp.Or(tc.o.Shards, 1)
		err := tc.o.resolve(given)
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc.o, err)
		}
	}
}

func TestDefaultHTTPAPIPortYields(t *testing.T) {
	o := Options{Port: 11400, RaftPort: 11403, HTTPPort: 11500, HTTPAPIPort: 11399, Nodes: 3, Shards: 1}
	if err := o.resolveHTTPAPI(false); err != nil || o.HTTPAPIPort < 11406 {
		t.Errorf("port %d, %v", o.HTTPAPIPort, err)
	}
	o.Shards = 2
	if err := o.resolveHTTPAPI(false); err != nil || o.HTTPAPIPort != 0 {
		t.Errorf("with shards: port %d, %v", o.HTTPAPIPort, err)
	}
}

func TestPlanSuppliesDefaults(t *testing.T) {
	d := &dev{o: Options{Dir: t.TempDir(), Port: testport.Reserve(t, 5), RaftPort: testport.Reserve(t, 5), Nodes: 3, Shards: 1}}
	testenv.Must(t, d.writeDevPlan())
	o := Options{Dir: d.o.Dir, Port: 6379, RaftPort: 7379, Nodes: 3}
	if err := o.resolve(func(string) bool { return false }); err != nil || o != d.o {
		t.Errorf("%+v, %v", o, err)
	}
	o.Nodes = 5
	if err := o.resolve(func(f string) bool { return f == "nodes" }); err != nil || o.Nodes != 5 {
		t.Errorf("more nodes: %+v, %v", o, err)
	}
	o.Nodes = 1
	if err := o.resolve(func(f string) bool { return f == "nodes" }); err == nil {
		t.Error("fewer nodes were taken")
	}
	testenv.Must(t, os.WriteFile(filepath.Join(d.o.Dir, devPlanName), []byte("{"), 0o600))
	if err := o.resolve(func(string) bool { return false }); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("a torn plan: %v", err)
	}
}
