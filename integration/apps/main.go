package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const (
	// systemArgument makes this program run one system, in the directory that -dir names.
	systemArgument = "run-one-system"
	resultsFile    = "results.json"
	// With fewer cores for each system, its nodes miss their timeouts, and one fault acts like the loss of a majority.
	coresPerSystem = 2
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case slices.Contains(args, goRedisArgument):
		countWithGoRedis()
	case slices.Contains(args, systemArgument):
		err = runChild(args)
	default:
		err = runAll(args)
	}
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "apps:", err)
		os.Exit(1)
	}
}

// runAll runs each system in a process of its own, as many at once as the cores allow, and judges their results.
func runAll(args []string) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	if o.binary == "" {
		return errors.New("-binary or REDOUBT_BIN must name the program under test")
	}
	temporary := o.dir == ""
	if temporary {
		if o.dir, err = os.MkdirTemp("", "redoubt-apps-"); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	all := make([]results, len(o.systems))
	errs := make([]error, len(o.systems))
	var wg sync.WaitGroup
	turns := make(chan struct{}, max(1, runtime.NumCPU()/coresPerSystem))
	for i, name := range o.systems {
		turns <- struct{}{}
		wg.Go(func() {
			all[i], errs[i] = launch(ctx, args, name, filepath.Join(o.dir, name))
			<-turns
		})
	}
	wg.Wait()
	printReport(os.Stdout, o, all)
	for i, name := range o.systems {
		if name != controlName {
			errs = append(errs, brokenPromises(o, name, all[i])...)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("failed, and the logs are in %s:\n%w", o.dir, err)
	}
	if temporary {
		return os.RemoveAll(o.dir)
	}
	return nil
}

// launch runs one system in a child process, which has its own namespaces if the machine allows it.
func launch(ctx context.Context, args []string, name, dir string) (r results, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self(), slices.Concat(args, []string{"-systems", name, "-dir", dir, systemArgument})...)
	cmd.Stderr = os.Stderr
	if fault.Isolation() == nil {
		_, err = fault.Isolated(ctx, cmd)
	} else {
		err = cmd.Run()
	}
	if err != nil || !cmd.ProcessState.Success() {
		return nil, errors.Join(fmt.Errorf("the run of %s did not finish", name), err)
	}
	text, err := os.ReadFile(filepath.Join(dir, resultsFile))
	if err != nil {
		return nil, err
	}
	return r, json.Unmarshal(text, &r)
}

func runChild(args []string) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	if fault.Inside() {
		if err := fault.Enter(); err != nil {
			return err
		}
	}
	return testcluster.Run(o.dir, os.Stderr, func(t testcluster.T) {
		text, err := json.Marshal(runSystem(t, o, o.systems[0]))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(o.dir, resultsFile), text, 0o600))
	})
}
