package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Fault is a single temporary failure.
type Fault struct {
	kind *Kind
	c    *Cluster
	r    *rand.Rand
	undo []func() error
	// mixed is set if other faults are active at the same time.
	mixed bool
}

// injection begins a fault and returns a short description of it.
type injection func(ctx context.Context, f *Fault) (string, error)

// onEnd registers a step that heals the fault. The steps run in reverse order.
func (f *Fault) onEnd(undo func() error) { f.undo = append(f.undo, undo) }

// Begin injects the fault and returns a short description.
func (f *Fault) Begin(ctx context.Context) (string, error) {
	what, err := f.kind.inject(ctx, f)
	if err != nil {
		return what, fmt.Errorf("begin %s: %w", f.kind.Name, err)
	}
	return what, nil
}

// End heals the fault, except for what Revive and Restore do. It may be called after Begin has failed.
func (f *Fault) End() (errs error) {
	for _, undo := range slices.Backward(f.undo) {
		if err := undo(); err != nil {
			errs = errors.Join(errs, fmt.Errorf("end %s: %w", f.kind.Name, err))
		}
	}
	return errs
}

// needs is the set of features that a Kind requires.
type needs int

const (
	needsNetwork   needs = 1 << iota // namespaces
	needsSmallDisk                   // disks that can be filled
	needsPowerCut                    // disks that can lose their power
	needsStrace
	needsShards // more than one shard
)

// Kind is a type of fault.
type Kind struct {
	Name string
	// MayStopNodes is set if nodes may exit by design during or after the fault.
	MayStopNodes bool
	// JumpsClocks is set if the fault changes clocks.
	JumpsClocks bool
	// LosesDisk is set if the fault destroys a disk. Two such faults at once could lose acknowledged writes.
	LosesDisk bool
	// Alone keeps the fault out of mixed ones, because it uses up the cluster's redundancy or needs all nodes.
	Alone bool
	// BeginTimeout is how long Begin may take, if that is longer than usual.
	BeginTimeout time.Duration
	// Duration is the duration that the fault needs to have its full effect, or 0 for any.
	Duration time.Duration

	needs  needs
	inject injection
}

// New creates a fault that draws its choices from r.
func (k *Kind) New(c *Cluster, r *rand.Rand) *Fault { return &Fault{kind: k, c: c, r: r} }

// kinds lists every kind except "mixed", which is composed from them.
var kinds = slices.Concat(
	processKinds, networkKinds, clusterKinds, operatorKinds, diskKinds, damageKinds, stuckKinds, greedyKinds, clockKinds,
	backlogKinds, shardKinds, crowdKinds,
)

// Kinds lists the names of all kinds.
func Kinds() []string {
	var out []string
	for _, k := range kinds {
		out = append(out, k.Name)
	}
	return append(out, mixedName)
}

// Choose returns the named kinds that are available, and a reason for each one that is not. "all" selects every kind,
// and "operator" the operator's moves and some kills. "mixed" combines the other named kinds, or all kinds if it is the
// only name. Kinds that need several shards count only if sharded is set.
func Choose(names []string, sharded bool) (chosen []*Kind, refused []string, err error) {
	mix := slices.Contains(names, mixedName) || slices.Contains(names, "all")
	alone := len(names) == 1 && names[0] == mixedName
	every := alone || slices.Contains(names, "all")
	if every {
		names = Kinds()
	} else if i := slices.Index(names, operatorName); i >= 0 {
		names = slices.Concat(names[:i], operatorNames(), names[i+1:])
	}
	for _, name := range names {
		if name == mixedName {
			continue
		}
		k := byName(name)
		if k == nil {
			return nil, nil, fmt.Errorf("unknown fault %q; choose from: all, operator, %s", name, strings.Join(Kinds(), ", "))
		}
		if k.needs&needsShards != 0 && !sharded {
			if every {
				continue
			}
			return nil, nil, fmt.Errorf("the fault %s needs more than one shard", name)
		}
		if err := k.Available(); err != nil {
			refused = append(refused, fmt.Sprintf("%s: %v", k.Name, err))
			continue
		}
		chosen = append(chosen, k)
	}
	parts := slices.DeleteFunc(slices.Clone(chosen), func(k *Kind) bool { return k.Alone })
	if !mix || len(parts) == 0 {
		return chosen, refused, nil
	}
	mixture := mixed(parts)
	if alone {
		return []*Kind{mixture}, refused, nil
	}
	return append(chosen, mixture), refused, nil
}

func byName(name string) *Kind {
	for _, k := range kinds {
		if k.Name == name {
			return k
		}
	}
	return nil
}

// Available returns nil if this machine supports k, and otherwise the reason why not.
func (k *Kind) Available() error {
	if k.needs&(needsNetwork|needsSmallDisk|needsPowerCut) != 0 {
		if err := Isolation(); err != nil {
			return err
		}
	}
	var tools []string
	if k.needs&needsPowerCut != 0 {
		tools = append(tools, "mkfs.xfs", "xfs_io")
		if _, err := os.Stat("/dev/loop-control"); err != nil {
			return fmt.Errorf("no loop devices: %w", err)
		}
	}
	if k.needs&needsStrace != 0 {
		tools = append(tools, "strace")
		if os.Geteuid() != 0 {
			return errors.New("attaching strace needs root")
		}
	}
	if t := missing(tools...); t != "" {
		return fmt.Errorf("%s is not installed: %w", t, exec.ErrNotFound)
	}
	return nil
}

// DiskFor returns a disk that supports all chosen kinds.
func DiskFor(chosen []*Kind) Disk {
	var n needs
	for _, k := range chosen {
		n |= k.needs
	}
	switch {
	case n&needsPowerCut != 0:
		return XFS
	case n&needsSmallDisk != 0:
		if byName("power-cut").Available() == nil {
			return XFS // Its image can be inspected afterwards.
		}
		return Tmpfs
	}
	return Plain
}

const mixedName = "mixed"

// mixedMin and mixedMax bound the number of simultaneous faults.
const (
	mixedMin = 2
	mixedMax = 3
)

// mixed returns a kind that injects several faults at once. Some of them may find no victim left.
func mixed(of []*Kind) *Kind {
	m := &Kind{Name: mixedName}
	for _, k := range of {
		m.MayStopNodes, m.JumpsClocks, m.needs = m.MayStopNodes || k.MayStopNodes, m.JumpsClocks || k.JumpsClocks, m.needs|k.needs
		m.Duration = max(m.Duration, k.Duration)
	}
	m.inject = func(ctx context.Context, f *Fault) (string, error) {
		c, r := f.c, f.r
		var clocks, others []*Fault
		lost := false
		for range mixedMin + r.IntN(mixedMax-mixedMin+1) {
			switch k := of[r.IntN(len(of))]; {
			case k.LosesDisk && lost:
			case k.JumpsClocks:
				clocks = append(clocks, k.New(c.shards.eitherSide(r), r))
			default:
				others = append(others, k.New(c.shards.eitherSide(r), r))
				lost = lost || k.LosesDisk
			}
		}
		// Clock faults begin first and end last, because they need a node that responds.
		var descriptions []string
		for _, p := range append(clocks, others...) {
			p.mixed = true
			f.onEnd(p.End)
			what, err := p.Begin(ctx)
			if err != nil {
				c.o.Log("mixed: %v", err) // The other parts may have left no victim.
				what += " (failed)"
			}
			descriptions = append(descriptions, p.kind.Name+" "+what)
		}
		return strings.Join(descriptions, "; "), nil
	}
	return m
}
