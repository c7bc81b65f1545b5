package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// jobsMin makes a backlog larger than the buffers that Redis counts as used memory.
const jobsMin = 10_000

type options struct {
	jobs, portion, nodes           int
	redis, serverFlags, proxyFlags string
	remedies                       []remedy
	systems                        []system
}

func main() {
	o, err := parseOptions()
	if err == nil {
		err = run(o)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "badday:", err)
		os.Exit(1)
	}
}

func parseOptions() (o options, err error) {
	var remedyNames, systemNames regexp.Regexp
	all := regexp.MustCompile(".")
	oracle, _, _ := strings.Cut(os.Getenv("REDOUBT_ORACLE"), ":")
	flag.IntVar(&o.jobs, "jobs", 50_000, "the jobs in each backlog")
	flag.IntVar(&o.portion, "portion", 200, "the jobs that a remedy must get through if it takes them one by one")
	flag.IntVar(&o.nodes, "nodes", 3, "the nodes of each cluster")
	flag.TextVar(&remedyNames, "remedies", all, "a regular expression for the remedies, such as rq/empty")
	flag.TextVar(&systemNames, "systems", all, "a regular expression for the systems, such as proxy or budget")
	flag.StringVar(&o.redis, "redis", cmp.Or(oracle, "redis-server"), "the redis-server to compare with")
	flag.StringVar(&o.serverFlags, "server-flags", "", "more flags for each node")
	flag.StringVar(&o.proxyFlags, "proxy-flags", "", "more flags for redoubt proxy")
	flag.Parse()
	o.remedies = slices.DeleteFunc(slices.Clone(remedies), func(r remedy) bool { return !remedyNames.MatchString(r.String()) })
	o.systems = slices.DeleteFunc(slices.Clone(systems), func(s system) bool { return !systemNames.MatchString(s.name) })
	switch {
	case len(o.remedies) == 0 || len(o.systems) == 0:
		return o, errors.New("-remedies or -systems matches nothing")
	case o.jobs < max(jobsMin, o.portion):
		return o, fmt.Errorf("-jobs must be at least %d", max(jobsMin, o.portion))
	}
	return o, nil
}

// run prints a line for each trial. The logs of one that fails go to standard error.
func run(o options) error {
	var failed []string
	for _, r := range o.remedies {
		if _, err := exec.LookPath(r.interpreter); err != nil {
			fmt.Printf("left out: %s needs %s\n", r, r.interpreter)
			continue
		}
		passes := func(system string, f func(testcluster.T) string) bool {
			var result string
			err := testcluster.Run("", os.Stderr, func(t testcluster.T) { result = f(t) })
			if err != nil {
				result = "FAILED: " + err.Error()
				failed = append(failed, fmt.Sprint(r, " on ", system))
			}
			fmt.Printf("%-26s %-18s %s\n", r, system, result)
			return err == nil
		}
		c := comparison{remedy: r, o: o}
		if !passes("redis", c.onRedis) {
			continue
		}
		for _, s := range o.systems {
			passes(s.name, func(t testcluster.T) string { return c.onCluster(t, s) })
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("failed: %s", strings.Join(failed, ", "))
	}
	return nil
}
