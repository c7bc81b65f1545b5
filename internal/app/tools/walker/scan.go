package walker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	scanCount = "200" // keys that one SCAN looks at

	// DBSIZE counts expired keys until the server removes them, so an empty scan is repeated for a while.
	emptyScansMax  = 10
	emptyScanPause = 200 * time.Millisecond

	// A scan has a large gap if it lacks this many keys, and this part of all.
	gapKeysMin = 100
	gapPartMin = 0.1
)

// ErrScanFindsNothing is the error of a server whose keys cannot be listed.
var ErrScanFindsNothing = errors.New("SCAN finds no key")

// Scan passes on each key that matches a pattern and exists throughout the call, at least once, and then checks what it
// has found. The empty pattern matches all keys. The function may use the connection.
func (c *Conn) Scan(ctx context.Context, db int, pattern string, use func(keys []string) error) error {
	if err := c.reselect(db); err != nil {
		return err
	}
	var found int64
	err := c.scan(ctx, db, pattern, func(keys []string) error {
		found += int64(len(keys))
		return use(keys)
	})
	switch {
	case err != nil:
		return err
	case pattern == "":
		return c.CheckScan(ctx, db, found)
	case found == 0:
		return c.CheckScannable(ctx, db)
	}
	return nil
}

func (c *Conn) scan(ctx context.Context, db int, pattern string, use func(keys []string) error) error {
	words := []string{"SCAN", "0", "COUNT", scanCount}
	if pattern != "" {
		words = append(words, "MATCH", pattern)
	}
	for ctx.Err() == nil {
		if err := c.Select(db); err != nil {
			return err
		}
		page, err := c.Ask(words...)
		if err != nil {
			return err
		}
		if len(page.Elems) != 2 {
			return fmt.Errorf("SCAN at %s: %w", c.Addr, respclient.ErrProtocol)
		}
		if err := use(page.Elems[1].Strings()); err != nil {
			return err
		}
		if words[1] = page.Elems[0].Text(); words[1] == "0" {
			return nil
		}
	}
	return context.Cause(ctx)
}

// CheckScan compares the number of keys that a complete scan without a pattern has found with DBSIZE. It fails as
// CheckScannable does, and warns of a large gap.
func (c *Conn) CheckScan(ctx context.Context, db int, found int64) error {
	if found == 0 {
		if err := c.CheckScannable(ctx, db); err != nil {
			return err
		}
	}
	size, err := c.Size(db)
	if isUnavailable(err) {
		c.warnf("whether the scan has found all keys could not be checked: %s", err.Error())
		return nil
	}
	if gap := size - found; gap >= gapKeysMin && float64(gap) >= gapPartMin*float64(size) {
		c.warnf("the scan of database %d at %s has found %d keys, but DBSIZE says %d; the others are new, have expired, "+
			"or were missed", db, c.Addr, found, size)
	}
	return err
}

var errFound = errors.New("a key was found")

// CheckScannable fails if scans of a database find nothing while its DBSIZE stays above 0. It suits a reader that has
// found nothing with a pattern, or that takes a sample.
func (c *Conn) CheckScannable(ctx context.Context, db int) error {
	for try := 1; ; try++ {
		size, err := c.Size(db)
		switch {
		case isUnavailable(err):
			return nil
		case err != nil || size == 0:
			return err
		case try > emptyScansMax:
			return fmt.Errorf("%w in database %d at %s, although DBSIZE says %d", ErrScanFindsNothing, db, c.Addr, size)
		}
		err = c.scan(ctx, db, "", func(keys []string) error {
			if len(keys) > 0 {
				return errFound
			}
			return nil
		})
		if errors.Is(err, errFound) {
			return nil
		}
		if err != nil {
			return err
		}
		if !tick.Sleep(ctx, emptyScanPause) {
			return context.Cause(ctx)
		}
	}
}
