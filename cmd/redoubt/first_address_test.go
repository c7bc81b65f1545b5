package main

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// row is one use of a command. It has one of done, shows and declines.
type row struct {
	// line is the command line. $LIST is the addresses, which go to --addr unless the line places them. $OUT is a new
	// file, and other variables come from world.words.
	line string
	// prepare, if set, gives the command something to do.
	prepare func(c *cell)
	// run, if set, replaces the function run, for a command that does not end by itself or needs help.
	run func(c *cell, args []string) result

	// done reads from the cluster whether a change has taken effect.
	done func(c *cell) bool
	// shows reports whether the output of a command that reads is right.
	shows func(c *cell, output string) bool
	// declines matches the explanation of a command that has nothing to do in a cluster that works.
	declines string
	// ofFirstNode is set if the result must be that of the first node, even after a warning of another cluster.
	ofFirstNode bool

	// excuses has the faults with which the command may fail, and a pattern for the reason that it must then give.
	excuses byFault
}

// A stage has rows that do not disturb each other, and so run at once. A track has stages that share a cluster.
type (
	stage []row
	track struct {
		members int
		prepare func(t *testing.T, w *world)
		stages  []stage
	}
)

type result struct {
	output string
	status int
}

// cell is a row in a world.
type cell struct {
	*world
	row
	t   testing.TB
	out string
}

// needNoCluster has the commands that take no address of a cluster to read or change. Their subcommands are included.
var needNoCluster = []string{"server", "dev", "cert", "init", "install", "apply", "rotate", "rebuild", "inspect", "reset-admin", "backup verify", "version", "man"}

// onlyGroup has the commands that do nothing but list their subcommands.
var onlyGroup = []string{"", "cluster", "archive", "feed"}

func TestEveryCommandHasRowForFirstAddress(t *testing.T) {
	tree, covered := root(), map[*cobra.Command]bool{}
	for _, track := range append(slices.Collect(maps.Values(tracks)), processTrack) {
		for _, r := range slices.Concat(track.stages...) {
			cmd, _, err := tree.Find(strings.Fields(r.line))
			testenv.Must(t, err)
			covered[cmd] = true
		}
	}
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		name := strings.Join(strings.Fields(cmd.CommandPath())[1:], " ")
		if slices.Contains(needNoCluster, name) {
			return
		}
		if !covered[cmd] && !slices.Contains(onlyGroup, name) {
			t.Errorf("%q needs a row in first_address_rows_test.go", cmd.CommandPath())
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(tree)
}

// Every command gets a list whose first address has a fault. Its result must be right, or it must say why not.
func TestFirstAddress(t *testing.T) {
	t.Parallel()
	for _, f := range faults {
		for name, track := range tracks {
			t.Run(string(f)+"/"+name, func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T, bed testbed) { track.run(t, bed, f) })
			})
		}
	}
}

func TestFirstAddressOfProcesses(t *testing.T) {
	t.Parallel()
	for _, f := range faults {
		t.Run(string(f), func(t *testing.T) {
			t.Parallel()
			processTrack.run(t, newProcessBed(t), f)
		})
	}
}

func (k track) run(t *testing.T, bed testbed, f fault) {
	w := newWorld(t, bed, f, k.members)
	k.prepare(t, w)
	for _, s := range k.stages {
		s.run(t, w)
		if t.Failed() { // Later stages build on this one.
			return
		}
	}
	if id := w.status(t).ClusterID; id != w.clusterID {
		t.Errorf("the cluster %s has become %s", w.clusterID, id)
	}
	if f == stranger {
		w.odd.expect("foreign", "KEYS", "*")
		w.odd.expect("default", "ACL", "USERS")
	}
}

func (s stage) run(t *testing.T, w *world) {
	for _, r := range s {
		c := &cell{world: w, row: r, t: t}
		if r.prepare != nil {
			r.prepare(c)
		}
		if r.done != nil && r.done(c) {
			t.Fatalf("%s: it is done before it has run", r.line)
		}
	}
	if w.fault == election {
		outageOver := w.beginOutage(t)
		defer func() { <-outageOver }()
	}
	var all sync.WaitGroup
	for _, r := range s {
		c := &cell{world: w, row: r, t: rowTest{t, r.line}, out: w.bed.newDir() + "/out"}
		all.Go(func() { c.judge(c.execute(w.nodes())) })
	}
	all.Wait()
}

// rowTest stands in for a subtest, which virtual time does not allow. A failure names the row, and a fatal one ends
// only the row's goroutine.
type rowTest struct {
	testing.TB
	line string
}

func (t rowTest) Errorf(format string, args ...any) {
	t.Helper()
	t.TB.Errorf("%s: %s", t.line, fmt.Sprintf(format, args...))
}

func (t rowTest) Fatalf(format string, args ...any) {
	t.Helper()
	t.Errorf(format, args...)
	runtime.Goexit()
}

func (t rowTest) Fatal(args ...any) {
	t.Helper()
	t.Fatalf("%s", fmt.Sprint(args...))
}

// execute runs the row's command with the addresses of some nodes.
func (c *cell) execute(nodes []*bedNode) result {
	var addrs, standalone []string
	for _, n := range nodes {
		addrs, standalone = append(addrs, n.resp), append(standalone, n.standalone)
	}
	words := maps.Clone(c.words)
	words["LIST"], words["STANDALONE_LIST"], words["OUT"] = strings.Join(addrs, ","), strings.Join(standalone, ","), c.out
	args := strings.Fields(c.line)
	if !strings.Contains(c.line, "LIST") {
		args = append(args, "--addr", "$LIST")
	}
	for i := range args {
		args[i] = os.Expand(args[i], func(name string) string { return words[name] })
	}
	if c.row.run != nil {
		return c.row.run(c, args)
	}
	return c.runToEnd(args)
}

func (c *cell) runToEnd(args []string) result {
	stdout, stderr, status := c.bed.run(c.t, args...)
	return result{stdout + stderr, status}
}

const spansTwo = "span two clusters"

func (c *cell) judge(got result) {
	says := func(pattern string) bool { return pattern != "" && regexp.MustCompile(pattern).MatchString(got.output) }
	failed := got.status != 0
	switch {
	case c.fault == stranger && says(spansTwo) && !c.ofFirstNode:
		// A command that reads may take either cluster if it warns. One that changes something must refuse.
		if c.done != nil && (!failed || c.done(c)) {
			c.t.Fatalf("exit status %d, and it has not refused:\n%s", got.status, got.output)
		}
		got = c.execute(c.members)
	case failed && says(c.excuses[c.fault]):
		if c.done != nil && c.done(c) {
			c.t.Errorf("it has failed, but taken effect:\n%s", got.output)
		}
		return
	}
	var right bool
	switch {
	case c.done != nil:
		right = got.status == 0 && c.done(c)
	case c.shows != nil:
		right = got.status == 0 && c.shows(c, got.output)
	default:
		right = says(c.declines)
	}
	if !right {
		c.t.Errorf("wrong result, with exit status %d:\n%s", got.status, got.output)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
