package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// options are the settings of a run.
type options struct {
	release         release
	files           []string // all files if empty
	quick, baseline bool
	wide            bool
	standalone      bool
	proxy           bool
	limit           time.Duration // per file
	floor           float64       // percent of Redis's checks
	port            int
	cache, out      string
	serverArgs      []string // extra flags for each node
}

const (
	limitDefault = 5 * time.Minute
	portDefault  = 21500
	// portsOfSuite is the size of the range from which the suite picks its own port. It also needs that port + 10,000.
	portsOfSuite = 32
	portMax      = 1<<16 - 1 - 10_000 - portsOfSuite
)

// quickFiles take only seconds each.
var quickFiles = []string{
	"unit/bitfield", "unit/expire", "unit/functions", "unit/info-command", "unit/introspection-2", "unit/keyspace", "unit/multi",
	"unit/protocol", "unit/quit", "unit/slowlog", "unit/type/incr",
}

func parseOptions(args []string, errOut io.Writer) (options, error) {
	var o options
	fs := flag.NewFlagSet("conformance", flag.ContinueOnError)
	fs.SetOutput(errOut)
	version := fs.String("suite", "7.0", "the version of Redis whose suite is run: 7.0 or 8.6")
	fs.BoolVar(&o.quick, "quick", false, "only the files that take seconds")
	fs.BoolVar(&o.baseline, "baseline", false, "test a plain redis-server and record how many checks pass")
	fs.BoolVar(&o.wide, "wide", false, "also the checks of encodings, digests and maxmemory, and the slow ones")
	fs.BoolVar(&o.standalone, "standalone", false, "test a follower's standalone port instead of the leader")
	fs.BoolVar(&o.proxy, "proxy", false, "test \"redoubt proxy\" instead of the leader")
	fs.DurationVar(&o.limit, "limit", limitDefault, "time limit per file")
	fs.Float64Var(&o.floor, "floor", 0, "fail below this percentage of the checks that pass on Redis")
	fs.IntVar(&o.port, "port", portDefault, "first of the 32 loopback ports that the suite may use")
	fs.StringVar(&o.cache, "cache", ".cache/conformance", "where the suite is kept")
	binary := fs.String("redoubt", "", "the redoubt program (default: built from the module)")
	fs.StringVar(&o.out, "o", "", "also write the report to this file")
	serverArgs := fs.String("server-args", "", "further flags for every node")
	fs.Usage = func() {
		fmt.Fprintln(errOut, "usage: conformance [flags] [file of the suite ...]")
		fs.PrintDefaults()
	}
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	o.files, o.serverArgs = fs.Args(), strings.Fields(*serverArgs)
	o.release = releases[*version]
	switch {
	case o.release.version == "":
		return o, fmt.Errorf("-suite is 7.0 or 8.6, got %q", *version)
	case o.quick && len(o.files) > 0:
		return o, fmt.Errorf("-quick cannot be combined with file names")
	case o.standalone && o.baseline:
		return o, fmt.Errorf("-standalone cannot be combined with -baseline, which tests redis-server")
	case o.proxy && (o.standalone || o.baseline):
		return o, fmt.Errorf("-proxy cannot be combined with -standalone or -baseline")
	case o.limit <= 0:
		return o, fmt.Errorf("-limit must be above zero, got %s", o.limit)
	case !(o.floor >= 0 && o.floor <= 100):
		return o, fmt.Errorf("-floor is a percentage, got %v", o.floor)
	case o.port < 1024 || o.port > portMax:
		return o, fmt.Errorf("-port is from 1024 to %d, got %d", portMax, o.port)
	case *binary != "":
		return o, os.Setenv("REDOUBT_BIN", *binary) // testcluster takes it from there
	}
	return o, nil
}

// choose returns the files to run in the suite's order. Files with no passing test in the baseline start their own
// servers, and are skipped unless they are named.
func (o *options) choose(ctx context.Context, s *suite, base baseline) ([]string, error) {
	all, err := s.files(ctx)
	if err != nil {
		return nil, err
	}
	named := o.files
	if o.quick {
		named = quickFiles
	}
	for _, f := range named {
		if !slices.Contains(all, f) {
			return nil, fmt.Errorf("the suite has no file %q; it has: %s", f, strings.Join(all, " "))
		}
	}
	return slices.DeleteFunc(all, func(f string) bool {
		if len(named) > 0 {
			return !slices.Contains(named, f)
		}
		return base != nil && base[f] == 0
	}), nil
}
