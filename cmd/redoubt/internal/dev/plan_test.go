package dev

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testenv"
)

func TestDevOptions(t *testing.T) {
	given := func(string) bool { return true } // Explicit ports are not probed, so other listeners do not matter.
	for _, tc := range []struct {
		o    options
		want string
	}{
		{options{port: 6379, raftPort: 7379, nodes: 3}, ""},
		{options{port: 6379, raftPort: 7379, nodes: 0}, "--nodes"},
		{options{port: 6379, raftPort: 7379, nodes: 8}, "--nodes"},
		{options{port: 65534, raftPort: 7379, nodes: 3}, "--port"},
		{options{port: 6379, raftPort: 0, nodes: 3}, "--raft-port"},
		{options{port: 7000, raftPort: 7002, nodes: 3}, "overlap"},
		{options{port: 7003, raftPort: 7000, nodes: 3}, ""},
		{options{port: 7003, raftPort: 7000, httpPort: 7004, nodes: 3}, "--http-port"},
		{options{port: 7003, raftPort: 7000, nodes: 3, shards: 2}, "overlap"},
		{options{port: 6379, raftPort: 7379, nodes: 3, shards: 17}, "--shards"},
	} {
		tc.o.dir, tc.o.shards = t.TempDir(), cmp.Or(tc.o.shards, 1)
		err := tc.o.resolve(given)
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc.o, err)
		}
	}
}

func TestPlanSuppliesDefaults(t *testing.T) {
	d := &dev{o: options{dir: t.TempDir(), port: findFreePorts(11000, 5), raftPort: findFreePorts(11200, 5), nodes: 3, shards: 1}}
	testenv.Must(t, d.writeDevPlan())
	o := options{dir: d.o.dir, port: 6379, raftPort: 7379, nodes: 3}
	if err := o.resolve(func(string) bool { return false }); err != nil || o != d.o {
		t.Errorf("%+v, %v", o, err)
	}
	o.nodes = 5
	if err := o.resolve(func(f string) bool { return f == "nodes" }); err != nil || o.nodes != 5 {
		t.Errorf("more nodes: %+v, %v", o, err)
	}
	o.nodes = 1
	if err := o.resolve(func(f string) bool { return f == "nodes" }); err == nil {
		t.Error("fewer nodes were taken")
	}
	testenv.Must(t, os.WriteFile(filepath.Join(d.o.dir, devPlanName), []byte("{"), 0o600))
	if err := o.resolve(func(string) bool { return false }); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("a torn plan: %v", err)
	}
}
