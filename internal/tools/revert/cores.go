package revert

import (
	"context"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"
)

// coresMax leaves the rest of a large machine to a node that may run on it.
const coresMax = 4

// forEachCore makes the readers for share.
func forEachCore[Reader any](newReader func() Reader) (readers []Reader) {
	for range min(runtime.GOMAXPROCS(0), coresMax) {
		readers = append(readers, newReader())
	}
	return readers
}

// share deals parts out to readers, each of which has a goroutine. It joins the results in the order of the parts.
func share[Reader, Part, E any, Result ~[]E](
	ctx context.Context, readers []Reader, parts []Part, do func(Reader, Part) (Result, error),
) (Result, error) {
	results := make([]Result, len(parts))
	workers, ctx := errgroup.WithContext(ctx)
	for first, reader := range readers {
		workers.Go(func() (err error) {
			for i := first; i < len(parts) && ctx.Err() == nil; i += len(readers) {
				if results[i], err = do(reader, parts[i]); err != nil {
					return err
				}
			}
			return ctx.Err()
		})
	}
	if err := workers.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(results...), nil
}
