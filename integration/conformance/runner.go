package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
)

// target is what the suite runs against. It belongs to one goroutine.
type target interface {
	// start starts empty servers, after stopping any previous ones.
	start(ctx context.Context) error
	// addr returns the address that the suite connects to.
	addr(ctx context.Context) (string, error)
	// check verifies the servers' health. A crash or divergence is reported as errFault.
	check(ctx context.Context) error
	// stop ends all its processes.
	stop()
}

var errFault = errors.New("fault")

// runner runs files one after the other.
type runner struct {
	suite    *suite
	target   target
	progress io.Writer
	fresh    bool // the target has been started and nothing went wrong since
}

func (r *runner) run(ctx context.Context, files []string) ([]result, error) {
	defer r.target.stop()
	var results []result
	for i, file := range files {
		res, err := r.try(ctx, file)
		if err != nil {
			return nil, err
		}
		if res.aborted != "" {
			first := res
			fmt.Fprintf(r.progress, "%s: %s: once more\n", file, cell(res.remark()))
			if res, err = r.try(ctx, file); err != nil {
				return nil, err
			}
			res.mergeFirstAttempt(first)
		}
		fmt.Fprintf(r.progress, "%d/%d %s: %d ok, %d failed in %.1f s%s\n", i+1, len(files), file, res.ok, res.failed(),
			res.took.Seconds(), cell(res.remark()))
		results = append(results, res)
	}
	return results, nil
}

// try runs a file, on new servers if the previous file may have left them in a bad state.
func (r *runner) try(ctx context.Context, file string) (result, error) {
	if !r.fresh {
		if err := r.target.start(ctx); err != nil {
			return result{}, err
		}
	}
	res, err := r.runFile(ctx, file)
	// A check that fails does not undo its settings, and neither does a file that runs in parts.
	passed := res.failed() == 0 && res.remark() == ""
	whole := r.suite.firstSections[file] == "" && r.suite.isolated[file] == nil
	r.fresh = passed && whole
	return res, err
}

func (r *runner) runFile(ctx context.Context, file string) (result, error) {
	addr, err := r.target.addr(ctx)
	if err != nil {
		return result{}, err
	}
	res, err := r.suite.run(ctx, file, addr)
	if err != nil {
		return res, err
	}
	switch err := r.target.check(ctx); {
	case ctx.Err() != nil:
		return res, ctx.Err()
	case errors.Is(err, errFault):
		res.fault = err.Error()
	case err != nil:
		res.note = err.Error()
	}
	return res, nil
}

// failed counts the checks that failed.
func (r *result) failed() int { return len(r.errors) + r.unknown }

// mergeFirstAttempt merges the first attempt's problems into the result of a retry. Retries exist because some tests
// rely on the order in which single-threaded Redis serves several connections, and hang if it differs.
func (r *result) mergeFirstAttempt(first result) {
	r.fault = cmp.Or(r.fault, first.fault)
	r.note = strings.TrimPrefix(r.note+"; first try: "+first.aborted, "; ")
}

// remark describes the problems other than failed tests.
func (r *result) remark() string {
	text := ""
	for _, s := range []string{r.aborted, r.fault, r.note} {
		if s != "" {
			text += "; " + s
		}
	}
	return text
}
