package revert

import (
	"context"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"
)

// coresMax limits how many cores a revert uses, because a node of the cluster may run on the same machine.
const coresMax = 4

// forEachCore calls newReader once for each core that the revert may use, and returns the readers. The function share
// then runs one goroutine for each reader.
func forEachCore[Reader any](newReader func() Reader) (readers []Reader) {
	for range min(runtime.GOMAXPROCS(0), coresMax) {
		readers = append(readers, newReader())
	}
	return readers
}

// share calls the function do for every element of parts, in parallel. Each reader is used by one goroutine only, and
// the parts are dealt to the readers in turn. share returns the concatenated results in the order of the parts, or the
// first error.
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
