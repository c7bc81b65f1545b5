package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	switch {
	case errors.Is(err, flag.ErrHelp):
	case err != nil:
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out, progress io.Writer) error {
	o, err := parseOptions(args, progress)
	if err != nil {
		return err
	}
	s, err := fetchSuite(ctx, o.release, o.cache, progress)
	if err != nil {
		return err
	}
	s.limit, s.port, s.wide = o.limit, o.port, o.wide
	s.skipped = s.broken
	if !o.baseline {
		s.skipped = slices.Concat(s.broken, s.endless)
	}
	work, err := os.MkdirTemp(filepath.Dir(s.dir), "run-")
	if err != nil {
		return err
	}
	s.output = work
	defer fmt.Fprintln(progress, "the suite's output and any server logs are in", work)
	log, err := os.Create(filepath.Join(work, "servers.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	target := &servers{plain: o.baseline, standalone: o.standalone, proxied: o.proxy, dir: work, log: log, flags: o.serverArgs}
	r := &runner{suite: s, target: target, progress: progress}
	path := filepath.Join(sourceDir, s.baselineOf(o.wide))
	var base baseline
	if !o.baseline {
		if base, err = readBaseline(path); err != nil {
			return err
		}
	}
	files, err := o.choose(ctx, s, base)
	if err != nil {
		return err
	}
	results, err := r.run(ctx, files)
	if err != nil {
		return err
	}
	if o.baseline {
		return saveBaseline(o, results, path)
	}
	return printReport(o, report{results: results, base: base}, out)
}

// sourceDir is this package's directory relative to the repository root, where the command must be run.
const sourceDir = "integration/conformance"

// saveBaseline records how many tests passed on redis-server.
func saveBaseline(o options, results []result, to string) (err error) {
	base := make(baseline)
	if len(o.files) > 0 || o.quick { // Files that were not run keep their counts.
		if base, err = readBaseline(to); err != nil {
			return err
		}
	}
	for _, res := range results {
		base[res.file] = res.ok
	}
	return base.write(to)
}

// printReport prints the report and returns an error if the run failed.
func printReport(o options, rep report, out io.Writer) error {
	text := rep.markdown()
	if _, err := io.WriteString(out, text); err != nil {
		return err
	}
	if o.out != "" {
		if err := os.WriteFile(o.out, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return rep.check(o.floor)
}
