package storage

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// Writes to open files succeed whatever has become of their names, so nothing fails when a directory is deleted or
// hidden by a volume. A goroutine therefore looks for that, which costs an append nothing (docs/adr/0060).
const (
	placePeriod = 2 * tick.Idle
	// placeStrikes checks in a row must find the directory's name wrong, which takes 1.2 to 1.6 seconds. A volume that
	// is unmounted and mounted again is away for a shorter time.
	placeStrikes = 4
)

// watchPlace fails the directory once it is displaced.
func (d *Dir) watchPlace() {
	for strikes := 0; d.guard.failure() == nil; {
		select {
		case <-d.stop:
			return
		case <-tick.After(placePeriod):
		}
		strikes = d.checkPlace(strikes)
	}
}

// checkPlace takes and returns the number of checks in a row that have found the name wrong.
func (d *Dir) checkPlace(strikes int) int {
	if err := d.root.CheckFiles(); err != nil {
		_ = d.guard.displace(err)
		return 0
	}
	err := d.root.CheckName()
	switch {
	case err == nil:
		d.moved.Store(nil)
		return 0
	case strikes+1 < placeStrikes:
	case errors.Is(err, dirfd.ErrElsewhere):
		_ = d.guard.displace(err)
	case d.moved.Swap(&err) == nil:
		d.opts.Logger.Error("the data directory was moved; the node goes on in it, but would not find it after a restart", "err", err)
	}
	return strikes + 1
}

// displace fails the directory because it is no longer the one at its path.
func (g *guard) displace(why error) error {
	return g.latch(fmt.Errorf("%w: %w: %w", ErrFailed, ErrDisplaced, why))
}

// displacement returns why the directory is displaced at this moment, or nil.
func displacement(root *dirfd.Root) error {
	if err := root.CheckFiles(); err != nil {
		return err
	}
	if err := root.CheckName(); errors.Is(err, dirfd.ErrElsewhere) {
		return err
	}
	return nil
}

// Misplaced returns why a restart would not find this directory as it is, or nil. With ErrDisplaced the directory has
// failed. Otherwise it was only moved, and works. Misplaced does not touch the disk, and may be two seconds behind.
func (d *Dir) Misplaced() error {
	if failure := d.guard.failure(); errors.Is(failure, ErrDisplaced) {
		return failure
	}
	if moved := d.moved.Load(); moved != nil {
		return *moved
	}
	return nil
}

// CheckPlace is Misplaced as of this moment. Call it before a step that closes the directory and goes on by its path.
func (d *Dir) CheckPlace() error {
	if why := displacement(d.root); why != nil {
		_ = d.guard.displace(why)
		return fmt.Errorf("%w: %w", ErrDisplaced, why)
	}
	if failure := d.guard.failure(); errors.Is(failure, ErrDisplaced) {
		return failure
	}
	return d.root.CheckName()
}

// File returns the way to a file in the directory that is not one of this package's.
func (d *Dir) File(name string) dirfd.Path { return d.root.Path().Join(name) }
