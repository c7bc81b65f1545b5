package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code, err := start(ctx, os.Args[1:])
	stop()
	switch {
	case errors.Is(err, flag.ErrHelp):
		code = 0
	case err != nil:
		fmt.Fprintln(os.Stderr, "chaos:", err)
		code = 1
	}
	os.Exit(code)
}

// start prepares the run directory, performs the run and cleans up. Inside the namespaces it only performs the run.
func start(ctx context.Context, args []string) (int, error) {
	o, err := parseOptions(args, os.Stderr)
	if err != nil {
		return 1, err
	}
	if fault.Inside() {
		if err := fault.Enter(); err != nil {
			return 1, err
		}
		return execute(ctx, o, os.Stdout)
	}
	named := o.dir != ""
	if err := prepare(ctx, &o); err != nil {
		return 1, err
	}
	code, err := launch(ctx, o)
	passed := code == 0 && err == nil
	if passed && !named {
		return 0, os.RemoveAll(o.dir)
	}
	fmt.Println("logs and histories are in", o.dir)
	if passed {
		err = removeData(o.dir)
	}
	return code, err
}

// launch re-executes this program in new namespaces if possible, and otherwise runs on loopback.
func launch(ctx context.Context, o options) (int, error) {
	if err := fault.Isolation(); err != nil {
		if o.zoneRoundTrip > 0 {
			return 1, fmt.Errorf("-zones: %w", err)
		}
		fmt.Printf("no namespaces here (%v): the nodes run on loopback, without partitions and small disks\n", err)
		return execute(ctx, o, os.Stdout)
	}
	self, err := os.Executable()
	if err != nil {
		return 1, err
	}
	cmd := exec.Command(self, o.args()...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return fault.Isolated(ctx, cmd)
}

const programName = "redoubt"

// prepare builds the program under test and makes the directory of the run.
func prepare(ctx context.Context, o *options) error {
	var err error
	if o.dir == "" {
		o.dir, err = os.MkdirTemp("", "redoubt-chaos-")
	} else if err = os.MkdirAll(o.dir, 0o700); err == nil {
		o.dir, err = filepath.Abs(o.dir)
	}
	if err != nil {
		return err
	}
	if o.binary != "" {
		o.binary, err = filepath.Abs(o.binary)
		return err
	}
	o.binary = filepath.Join(o.dir, programName)
	build := exec.CommandContext(ctx, "go", "build", "-o", o.binary, "github.com/redoubtdb/redoubt/cmd/redoubt")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

// removeData removes the data directories, disk images and binary after a successful run. A failed run keeps them as
// evidence.
func removeData(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	errs := []error{os.RemoveAll(filepath.Join(dir, programName))}
	for _, e := range entries {
		if e.IsDir() || filepath.Ext(e.Name()) == fault.ImageSuffix {
			errs = append(errs, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return errors.Join(errs...)
}
