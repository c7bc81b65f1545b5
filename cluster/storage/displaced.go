package storage

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Writes to open files succeed whatever has become of their names, so nothing fails when a directory is deleted or
// hidden by a volume. A goroutine therefore looks for that, which costs an append nothing (docs/adr/0060).
const (
	placePeriod = 2 * tick.Idle
	// placeStrikes checks in a row must find the directory's name wrong, which takes 1.2 to 1.6 seconds. A volume that
	// is unmounted and mounted again is away for a shorter time.
	placeStrikes = 4
)

// watchPlace keeps Misplaced up to date until the directory fails or is closed.
func (d *Dir) watchPlace() {
	for strikes := 0; ; {
		select {
		case <-d.stop:
			return
		case <-tick.After(placePeriod):
		}
		if d.guard.failure() != nil {
			return
		}
		why := cmp.Or(d.root.CheckFiles(), d.root.CheckName())
		strikes++
		if why == nil {
			strikes = 0
			d.snaps.checkPresent()
		}
		if why == nil || strikes >= placeStrikes || errors.Is(why, dirfd.ErrLost) {
			d.setMisplaced(why)
		}
	}
}

// setMisplaced records the result of a check, and fails the directory unless that is nil or it was only moved.
func (d *Dir) setMisplaced(why error) {
	d.placeMu.Lock()
	defer d.placeMu.Unlock()
	was := d.Misplaced()
	switch {
	case errors.Is(was, ErrDisplaced): // That is final.
	case why == nil:
		d.misplaced.Store(nil)
	case errors.Is(why, dirfd.ErrMoved):
		why = fmt.Errorf("the data directory was moved: %w", why)
		d.misplaced.Store(&why)
		if was == nil {
			d.opts.Logger.Error("a restart would not find this node's data", "err", why)
		}
	default:
		why = fmt.Errorf("%w: %w", ErrDisplaced, why)
		d.misplaced.Store(&why)
		_ = d.guard.latch(fmt.Errorf("%w: %w", ErrFailed, why))
	}
}

// Misplaced returns why a restart would not find this directory as it is, or nil. With ErrDisplaced the directory has
// failed. Otherwise it was only moved, and works. Misplaced does not touch the disk, and may be two seconds behind.
func (d *Dir) Misplaced() error {
	if why := d.misplaced.Load(); why != nil {
		return *why
	}
	return nil
}

// CheckPlace is Misplaced as of this moment. Call it before any step that closes the directory and goes on by its path.
// After a failure it tells whether the cause may have been that the directory is gone.
func (d *Dir) CheckPlace() error {
	d.setMisplaced(cmp.Or(d.root.CheckFiles(), d.root.CheckName()))
	return d.Misplaced()
}

// File returns the way to a file in the directory that is not one of this package's.
func (d *Dir) File(name string) dirfd.Path { return d.root.Path().Join(name) }

// Former returns the folder of former data in this directory that has the last element of path as its name.
func (d *Dir) Former(path string) Former { return Former{Path: path, in: d} }
