package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
)

// options are the parsed flags.
type options struct {
	systems []string
	faults  []scenario
	apps    []application
	// binary is the program under test, and redis the control's.
	binary, redis string
	serverFlags   string
	proxyFlags    string
	dir           string
	verbose       bool
	// leftOut says what this machine cannot run.
	leftOut []string
}

// A system is the control or a Raft profile. With shelteredSuffix, the applications use only one node, and the faults
// strike the others, one at a time. With proxySuffix, "redoubt proxy" takes the place of HAProxy.
var systemNames = []string{
	controlName, "lan", "wan", "lan" + shelteredSuffix, "wan" + shelteredSuffix, "lan" + proxySuffix,
}

const (
	shelteredSuffix = "-sheltered"
	proxySuffix     = "-proxy"
)

func isProxied(system string) bool { return strings.HasSuffix(system, proxySuffix) }

func isSheltered(system string) bool { return strings.HasSuffix(system, shelteredSuffix) }

func parseOptions(args []string) (o options, err error) {
	flags := flag.NewFlagSet("apps", flag.ContinueOnError)
	systems := flags.String("systems", "", "the systems, with commas (default "+strings.Join(systemNames, ",")+")")
	faults := flags.String("faults", "", "the faults, with commas (default all)")
	apps := flags.String("apps", "", "the applications, with commas (default all)")
	root := flags.String("root", ".", "the top of the source tree")
	oracle, _, _ := strings.Cut(os.Getenv("REDOUBT_ORACLE"), ":")
	flags.StringVar(&o.binary, "binary", os.Getenv("REDOUBT_BIN"), "the program under test")
	flags.StringVar(&o.redis, "redis", oracle, "the redis-server of the control")
	flags.StringVar(&o.serverFlags, "server-flags", "", "more flags for each node")
	flags.StringVar(&o.proxyFlags, "proxy-flags", "", "more flags for redoubt proxy")
	flags.StringVar(&o.dir, "dir", "", "a new directory for the logs (default a temporary one, which a failure leaves)")
	flags.BoolVar(&o.verbose, "v", false, "describe each exit, error and doubled or lost job")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	top, err := filepath.Abs(*root)
	if err != nil {
		return o, err
	}
	if o.systems, err = pick(*systems, systemNames, func(name string) string { return name }); err != nil {
		return o, err
	}
	if o.faults, err = pick(*faults, scenarios, func(s scenario) string { return s.name }); err != nil {
		return o, err
	}
	if o.apps, err = pick(*apps, applications(top), func(a application) string { return a.name }); err != nil {
		return o, err
	}
	o.dropUnavailable()
	return o, nil
}

// pick returns the items that a list names, in its order. An empty list names all.
func pick[T any](list string, all []T, nameOf func(T) string) (picked []T, err error) {
	if list == "" {
		return slices.Clone(all), nil
	}
	var names []string
	for _, item := range all {
		names = append(names, nameOf(item))
	}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.Index(names, name)
		if i < 0 {
			return nil, fmt.Errorf("%q is none of %s", name, strings.Join(names, ", "))
		}
		picked = append(picked, all[i])
	}
	return picked, nil
}

func (o *options) dropUnavailable() {
	drop := func(unavailable bool, name, need string) bool {
		if unavailable {
			o.leftOut = append(o.leftOut, name+" needs "+need)
		}
		return unavailable
	}
	o.systems = slices.DeleteFunc(o.systems, func(name string) bool {
		return drop(name == controlName && o.redis == "", "the control", "-redis")
	})
	o.faults = slices.DeleteFunc(o.faults, func(s scenario) bool {
		return drop(s.needsNamespaces() && fault.Isolation() != nil, s.name, "namespaces")
	})
	o.apps = slices.DeleteFunc(o.apps, func(a application) bool { return drop(!a.installed(), a.name, a.producer[0]) })
}
