package rollout

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/addresslist"
	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// lockPatience is how long a run waits for another to leave a machine.
const lockPatience = 30 * time.Second

// Run is one command. Its caller must call Close.
type Run struct {
	UI *terminal.UI
	// Folders has one folder for each shard.
	Folders []*provision.Folder
	// SSH is the command with its options.
	SSH []string
	// Package is the path of a package to install, or "".
	Package     string
	Yes, DryRun bool
	// NewCluster lets a first run begin a cluster although its archive has another.
	NewCluster bool
	// LeaveProxies lets a change of the authority go on although proxies run that no folder names.
	LeaveProxies bool
	// Patience is for each wait for a node.
	Patience time.Duration

	pack         *packageFile
	shells       map[string]*shell // by host
	sudoPassword string
	// hasChanged is set once a step has begun, and isRestored once a rebuild has its data.
	hasChanged, isRestored bool
}

// A step is a line of a plan.
type step struct {
	text string
	do   func(context.Context) error
}

// errDryRun ends a run after its first plan.
var errDryRun = errors.New("this was a dry run; no machine was changed")

// Close ends the connections.
func (r *Run) Close() {
	for _, s := range r.shells {
		s.close()
	}
}

// Apply makes the machines match the folders.
func (r *Run) Apply(ctx context.Context) error {
	err := r.apply(ctx, true)
	switch {
	case err == nil && r.hasChanged:
		r.UI.Printf("the machines now match the folder")
	case err == nil:
		r.UI.Printf("the machines match the folder; nothing was changed")
	}
	return r.conclude(err)
}

// apply plans for all folders before it changes anything.
func (r *Run) apply(ctx context.Context, asks bool) error {
	var steps []step
	var planners []*planner
	for _, f := range r.Folders {
		if f.Restoring && !r.isRestored {
			return fmt.Errorf(`the rebuild of %s is not finished; run "redoubt rebuild" again`, f.Dir)
		}
		p, err := r.survey(ctx, f, f.Hosts)
		if err == nil {
			err = p.planApply(ctx)
		}
		if err != nil {
			return err
		}
		steps, planners = append(steps, p.steps...), append(planners, p)
	}
	if err := r.carryOut(ctx, steps, asks); err != nil {
		return err
	}
	for _, p := range planners {
		if err := p.record(ctx); err != nil {
			return err
		}
	}
	if !asks || r.DryRun {
		return nil
	}
	unnamed, err := r.unnamedProxies(ctx)
	if unnamed != "" {
		r.UI.Warnf("%s, so those stay as they are", unnamed)
	}
	return err
}

func (r *Run) carryOut(ctx context.Context, steps []step, asks bool) error {
	if asks && len(steps) > 0 {
		r.UI.Printf("The plan:")
		for i, s := range steps {
			r.UI.Printf("%3d. %s", i+1, s.text)
		}
		if err := r.confirm(); err != nil {
			return err
		}
	}
	for _, s := range steps {
		r.UI.Printf("==> %s", s.text)
		r.hasChanged = true
		if err := s.do(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *Run) confirm() error {
	switch {
	case r.DryRun:
		return errDryRun
	case r.Yes:
	case !r.UI.Interactive():
		return errors.New("there is no terminal to ask at, so this needs --yes")
	case !r.UI.Confirm("yes"):
		return errors.New("that was not confirmed")
	}
	return nil
}

// conclude says what a failure has left behind.
func (r *Run) conclude(err error) error {
	switch {
	case errors.Is(err, errDryRun):
		r.UI.Printf("%v", err)
		return nil
	case err == nil:
		return nil
	case !r.hasChanged:
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	return fmt.Errorf("%w\nthe same command goes on from here", err)
}

// Admin returns a client of the first folder's cluster.
func (r *Run) Admin(ctx context.Context) (*clusterclient.Admin, error) {
	return connect(ctx, r.Folders[0], r.Folders[0].Hosts)
}

// survey looks at the given servers and the folder's other hosts. Only a host that leaves may be out of reach.
func (r *Run) survey(ctx context.Context, f *provision.Folder, servers []string) (p *planner, err error) {
	if r.Package != "" && r.pack == nil {
		if r.pack, err = readPackage(r.Package); err != nil {
			return nil, err
		}
	}
	p = &planner{Run: r, folder: f, machines: make(map[string]*machine)}
	var failures []error
	for _, host := range slices.Concat(servers, f.Proxies, f.Hosts, f.Retired) {
		if _, isSeen := p.machines[host]; isSeen {
			continue
		}
		p.machines[host], err = r.visit(ctx, host)
		switch {
		case err == nil:
		case errors.Is(err, errLocked), errors.Is(err, errSudo):
			return nil, fmt.Errorf("%s: %w", host, err)
		case slices.Contains(servers, host) || slices.Contains(f.Proxies, host):
			failures = append(failures, fmt.Errorf("%s is out of reach: %w", host, err))
		default:
			r.UI.Warnf("%s, which leaves, is out of reach: %v", host, err)
		}
	}
	if len(failures) > 0 {
		return nil, fmt.Errorf("%w\n%s", errors.Join(failures...),
			`each host needs "ssh HOST sudo true" to work; docs/operate/MACHINES.md says what to do about one that is gone or mistyped`)
	}
	return p, nil
}

func (r *Run) visit(ctx context.Context, host string) (*machine, error) {
	if r.shells[host] == nil {
		s, err := openShell(ctx, r.SSH, host, r.askSudoPassword)
		if err != nil {
			return nil, err
		}
		if err = s.takeLock(lockFile, 0); errors.Is(err, errLocked) {
			r.UI.Printf("%s: waiting for another run to end", host)
			err = s.takeLock(lockFile, lockPatience)
		}
		if err != nil {
			s.close()
			return nil, err
		}
		if r.shells == nil {
			r.shells = make(map[string]*shell)
		}
		r.shells[host] = s
	}
	m := &machine{host: host, shell: r.shells[host]}
	if err := m.survey(); err != nil {
		return nil, err
	}
	return m, nil
}

func (r *Run) askSudoPassword() (string, error) {
	if r.sudoPassword != "" {
		return r.sudoPassword, nil
	}
	keyboard, isFile := r.UI.In.(*os.File)
	if !isFile || !r.UI.Interactive() {
		return "", errors.New("sudo wants a password, and there is no terminal to ask at")
	}
	r.UI.Printf("Your password for sudo on the machines:")
	typed, err := term.ReadPassword(int(keyboard.Fd()))
	r.sudoPassword = string(typed)
	return r.sudoPassword, err
}

func hostList(machines []*machine) string {
	var hosts []string
	for _, m := range machines {
		hosts = append(hosts, m.host)
	}
	return strings.Join(hosts, ", ")
}

// unnamedProxies returns a clause if proxies are connected from more hosts than the folders name, and "" otherwise. It
// only counts, because the cluster sees addresses where a folder may have names.
func (r *Run) unnamedProxies(ctx context.Context) (string, error) {
	a, err := r.Admin(ctx)
	if err != nil {
		return "", err
	}
	st, err := a.AwaitLeader(ctx)
	if err != nil {
		return "", err
	}
	var named, connected []string
	for _, f := range r.Folders {
		named = append(named, f.Proxies...)
	}
	for _, proxy := range addresslist.Proxies(ctx, a, st) {
		connected = append(connected, proxy.Host)
	}
	if len(distinct(connected)) <= len(distinct(named)) {
		return "", nil
	}
	return "proxies run on " + strings.Join(distinct(connected), ", ") + `, and the folder does not name all of these (see --proxies of init)`, nil
}

func distinct(hosts []string) []string { return slices.Compact(slices.Sorted(slices.Values(hosts))) }
